//! Sections of the handlers that send messages to people: chat and e-mail.

use std::time::Duration;

use super::seconds;
use crate::setting::tables;

tables! {
    /// One Discord workspace.
    Discord {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Makes this the workspace for handlers that specify none.
        default "default": bool = true;
        /// Name that handlers refer to.
        workspace "workspace": String = "";
        /// Webhook URL of the channel.
        url "url": String = "", redacted;
        /// Shows the time of the event.
        timestamp "timestamp": bool = false;
        /// Sender name.
        username "username": String = "";
        /// URL of the sender's avatar.
        avatar_url "avatar-url": String = "";
        /// Title of the message.
        embed_title "embed-title": String = "";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
    }

    /// The Google Chat handler.
    Googlechat {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Webhook of the default space.
        url "url": String = "", redacted;
    }

    /// The HipChat handler.
    Hipchat {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the API, up to /v2/room.
        url "url": String = "";
        /// Default token.
        token "token": String = "", redacted;
        /// Default room.
        room "room": String = "";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
    }

    /// The ntfy handler.
    Ntfy {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the server.
        url "url": String = "https://ntfy.sh";
        /// Default topic.
        topic "topic": String = "", redacted;
        /// Access token, if the topic needs one.
        token "token": String = "", redacted;
    }

    /// One Slack workspace.
    Slack {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Makes this the workspace for handlers that specify none.
        default "default": bool = true;
        /// Name that handlers refer to.
        workspace "workspace": String = "";
        /// Incoming webhook, or https://slack.com/api/chat.postMessage with a token.
        url "url": String = "", redacted;
        /// OAuth token; empty for an incoming webhook.
        token "token": String = "", redacted;
        /// Default channel.
        channel "channel": String = "";
        /// Sender name.
        username "username": String = "kapacitor";
        /// Emoji of the sender, as :name:.
        icon_emoji "icon-emoji": String = "";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
    }

    /// The e-mail handler.
    Smtp {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Mail server.
        host "host": String = "localhost";
        /// Port of the mail server.
        port "port": i64 = 25;
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Skips verification of the server's certificate. Insecure.
        no_verify "no-verify": bool = false;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
        /// Sender address.
        from "from": String = "";
        /// Default recipients.
        to "to": Vec<String> = Vec::new();
        /// Templates that produce additional recipients for an event.
        to_templates "toTemplates": Vec<String> = Vec::new(), override_key("to-templates");
        /// How long an idle connection stays open.
        idle_timeout "idle-timeout": Duration = seconds(30);
        /// Name in the EHLO greeting. If empty, `hostname` when it is fully qualified, otherwise `[127.0.0.1]`.
        hello "hello": String = "", own;
        /// implicit, starttls or none. If empty: implicit on port 465, otherwise STARTTLS when offered.
        tls "tls": String = "", own;
        /// OAuth token endpoint. If set, `username` logs in with XOAUTH2.
        oauth_token_url "oauth-token-url": String = "", own;
        /// OAuth client ID.
        oauth_client_id "oauth-client-id": String = "", own;
        /// OAuth client secret.
        oauth_client_secret "oauth-client-secret": String = "", own, redacted;
        /// OAuth scopes.
        oauth_scopes "oauth-scopes": Vec<String> = Vec::new(), own;
    }

    /// The Amazon SNS handler.
    Sns {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Default ARN or phone number.
        target "target": String = "";
        /// Region; that of the target or `AWS_REGION` if empty.
        region "region": String = "";
        /// Access key ID.
        access_key "access-key": String = "";
        /// Secret access key.
        secret_key "secret-key": String = "", redacted;
        /// Profile in the AWS credentials file.
        profile "profile": String = "";
        /// Endpoint, if it is not that of the region.
        url "url": String = "";
    }

    /// The Webex handler.
    Webex {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the messages API.
        url "url": String = "https://webexapis.com/v1/messages";
        /// Token of the bot.
        token "token": String = "", redacted;
        /// Default room.
        room_id "room-id": String = "";
    }

    /// The Talk handler.
    Talk {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Incoming webhook.
        url "url": String = "", redacted;
        /// Sender name.
        author_name "author_name": String = "";
    }

    /// The Microsoft Teams handler.
    Teams {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Incoming webhook of the channel.
        channel_url "channel-url": String = "", redacted;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
        retired {
            "default" => "there is only one [teams] section";
        }
    }

    /// The Telegram handler.
    Telegram {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the bot API, up to /bot.
        url "url": String = "https://api.telegram.org/bot";
        /// Token of the bot, from @BotFather.
        token "token": String = "", redacted;
        /// Default chat.
        chat_id "chat-id": String = "";
        /// Message format: Markdown or HTML; plain text if empty.
        parse_mode "parse-mode": String = "";
        /// Disables link previews.
        disable_web_page_preview "disable-web-page-preview": bool = false;
        /// Sends messages silently.
        disable_notification "disable-notification": bool = false;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
    }
}
