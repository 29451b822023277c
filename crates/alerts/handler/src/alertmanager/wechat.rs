//! `wechat_configs`: an application message in WeCom, with an access token that is fetched first.

use super::Sender;
use super::http::Service;
use super::settings::Settings;
use crate::error::FAILED;
use crate::markup::Markup;
use crate::messages::payload;
use crate::web::{Request, Rules, below, form};
use crate::{DeliveryError, FailureCause};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;

const CONTENT_BYTES_MAX: usize = 2048;

/// The token is invalid, missing or expired.
const TOKEN_ERRORS: [i64; 3] = [40014, 41001, 42001];
const BUSY: i64 = -1;
const RATE_LIMITS: [i64; 2] = [45009, 45033];

payload! {
    struct Recipients {
        touser: String,
        toparty: String,
        totag: String,
        agentid: String,
    }
}

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = s.url("api_url", "wechat_api_url", "https://qyapi.weixin.qq.com/cgi-bin/");
    let secret = s.required("api_secret", "wechat_api_secret");
    let corporation = s.required("corp_id", "wechat_api_corp_id");
    let (kind, markup) = match s.own.filled("message_type").as_deref() {
        None | Some("text") => ("text", Markup::Plain),
        Some("markdown") => ("markdown", Markup::MessageCard),
        Some(_) => {
            s.own.report(&["message_type"], "expected text or markdown");
            ("text", Markup::Plain)
        }
    };
    let content = s.summary("message", "wechat.default.message", markup, CONTENT_BYTES_MAX);

    let recipients = setting!(Recipients {
        touser: s.kept("to_user", "wechat.default.to_user"),
        toparty: s.kept("to_party", "wechat.default.to_party"),
        totag: s.kept("to_tag", "wechat.default.to_tag"),
        agentid: s.kept("agent_id", "wechat.default.agent_id"),
    });

    // The token is used until the service refuses it.
    let token: Arc<Mutex<Option<String>>> = Arc::default();
    let service = Service { refusal, rules: rules(token.clone()), ..Service::new("post", &url, &[&secret]) };
    service.sender(s, move |group| {
        let mut body = json!(recipients.get(group));
        body["msgtype"] = kind.into();
        body["safe"] = "0".into();
        body[kind] = json!({ "content": alert_types::clip(&content.get(group), CONTENT_BYTES_MAX) });

        let target = below(&url, &["message", "send"])?;
        let send =
            move |token: &str| Request::json(format!("{target}?{}", form(&[("access_token", token)])), &body);
        if let Some(known) = &*token.lock() {
            return Ok(Some(send(known)));
        }

        let login = form(&[("corpid", &corporation), ("corpsecret", &secret)]);
        let token = token.clone();
        Ok(Some(Request::get(format!("{}?{login}", below(&url, &["gettoken"])?)).then(move |response| {
            let issued = response["access_token"].as_str();
            let issued =
                issued.ok_or_else(|| DeliveryError::retryable(FAILED, "the response has no access_token"))?;
            Ok(Some(send(token.lock().insert(issued.to_owned()))))
        })))
    })
}

fn refusal(response: &Value) -> Option<DeliveryError> {
    let code = response["errcode"].as_i64().filter(|code| *code != 0)?;
    let error = DeliveryError::permanent(
        FAILED,
        format!("{code}: {}", response["errmsg"].as_str().unwrap_or_default()),
    );
    let cause = if RATE_LIMITS.contains(&code) { FailureCause::RateLimit } else { FailureCause::Other };

    Some(DeliveryError {
        retryable: code == BUSY || TOKEN_ERRORS.contains(&code) || cause == FailureCause::RateLimit,
        cause,
        ..error
    })
}

fn rules(token: Arc<Mutex<Option<String>>>) -> Rules {
    let revise = move |_: u16, response: &Value, _: &mut DeliveryError| {
        if response["errcode"].as_i64().is_some_and(|code| TOKEN_ERRORS.contains(&code)) {
            token.lock().take();
        }
    };
    Rules { revise: Box::new(revise), ..Rules::default() }
}
