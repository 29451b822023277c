//! Translates between the Language Server Protocol and the crate `ide`. One message is handled after the other.

mod connection;
mod positions;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};

use connection::{Connection, Response};
use ide::{CompletionKind, Severity};
use lsp_server::{ErrorCode, Message};
use lsp_types::notification::{
    DidChangeTextDocument, DidCloseTextDocument, DidOpenTextDocument, Exit, Notification, PublishDiagnostics,
};
use lsp_types::request::{
    Completion, Formatting, GotoDefinition, HoverRequest, Initialize, Request, Shutdown, SignatureHelpRequest,
};
use lsp_types::{
    CompletionItem, CompletionItemKind, CompletionOptions, CompletionResponse, Diagnostic,
    DiagnosticSeverity, Documentation, GotoDefinitionResponse, Hover, HoverContents, HoverProviderCapability,
    Location, MarkupContent, MarkupKind, NumberOrString, OneOf, ParameterInformation, ParameterLabel,
    PublishDiagnosticsParams, ServerCapabilities, SignatureHelp, SignatureHelpOptions, SignatureInformation,
    TextDocumentPositionParams, TextDocumentSyncCapability, TextDocumentSyncKind, TextEdit, Uri,
};
use positions::{offset, range};
use serde_json::{Value, json};

/// Serves a client until it ends the session or closes the connection. Returns false if it leaves without `shutdown`.
pub fn serve(input: impl Read + Send + 'static, output: &mut dyn Write) -> io::Result<bool> {
    let mut connection = Connection::new(input, output);
    let mut documents = Documents::default();
    let mut phase = Phase::New;
    loop {
        // Publish diagnostics only when the queue is empty, because a queued edit would make them stale.
        if !connection.read_ahead()? {
            for uri in std::mem::take(&mut documents.changed) {
                connection.notify(PublishDiagnostics::METHOD, json!(documents.diagnostics(uri)))?;
            }
        }

        let Some(message) = connection.next()? else { return Ok(true) };
        let lsp_server::Request { id, method, params } = match message {
            Message::Request(request) => request,
            Message::Notification(notification) if notification.method == Exit::METHOD => {
                return Ok(phase == Phase::ShutDown);
            }
            Message::Notification(notification) if phase == Phase::Running => {
                documents.handle_notification(&notification.method, notification.params);
                continue;
            }
            Message::Notification(_) | Message::Response(_) => continue,
        };

        let response = match (method.as_str(), phase) {
            (Initialize::METHOD, Phase::New) => {
                phase = Phase::Running;
                let server = json!({"name": "kapacitor", "version": crate::version()});
                Ok(json!({"capabilities": capabilities(), "serverInfo": server}))
            }
            (_, Phase::New) => {
                Err((ErrorCode::ServerNotInitialized, "the server is not initialized".to_owned()))
            }
            (Shutdown::METHOD, Phase::Running) => {
                phase = Phase::ShutDown;
                Ok(Value::Null)
            }
            (_, Phase::Running) => documents.handle_request(&method, params),
            (_, Phase::ShutDown) => {
                Err((ErrorCode::InvalidRequest, "the server has been shut down".to_owned()))
            }
        };
        connection.respond(id, response)?;
    }
}

/// The lifecycle of a session.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    New,
    Running,
    ShutDown,
}

fn capabilities() -> ServerCapabilities {
    let characters = |all: &[&str]| Some(all.iter().map(|&character| character.to_owned()).collect());
    ServerCapabilities {
        text_document_sync: Some(TextDocumentSyncCapability::Kind(TextDocumentSyncKind::INCREMENTAL)),
        completion_provider: Some(CompletionOptions {
            trigger_characters: characters(&[".", "|", "\""]),
            ..CompletionOptions::default()
        }),
        hover_provider: Some(HoverProviderCapability::Simple(true)),
        definition_provider: Some(OneOf::Left(true)),
        document_formatting_provider: Some(OneOf::Left(true)),
        signature_help_provider: Some(SignatureHelpOptions {
            trigger_characters: characters(&["(", ","]),
            ..SignatureHelpOptions::default()
        }),
        ..ServerCapabilities::default()
    }
}

/// The documents that are open in the editor.
#[derive(Default)]
struct Documents {
    contents: BTreeMap<Uri, String>,
    /// Those whose diagnostics the client does not have yet.
    changed: BTreeSet<Uri>,
}

fn respond<R: Request>(params: Value, handle: impl FnOnce(R::Params) -> R::Result) -> Response {
    match serde_json::from_value(params) {
        Ok(params) => Ok(json!(handle(params))),
        Err(error) => Err((ErrorCode::InvalidParams, error.to_string())),
    }
}

impl Documents {
    fn handle_notification(&mut self, method: &str, params: Value) {
        // Notifications have no response, so malformed ones are ignored.
        match method {
            DidOpenTextDocument::METHOD => {
                let Ok(opened) = serde_json::from_value::<lsp_types::DidOpenTextDocumentParams>(params)
                else {
                    return;
                };
                self.changed.insert(opened.text_document.uri.clone());
                self.contents.insert(opened.text_document.uri, opened.text_document.text);
            }
            DidChangeTextDocument::METHOD => {
                let Ok(edit) = serde_json::from_value::<lsp_types::DidChangeTextDocumentParams>(params)
                else {
                    return;
                };

                let Some(text) = self.contents.get_mut(&edit.text_document.uri) else { return };
                for change in edit.content_changes {
                    match change.range {
                        None => *text = change.text,
                        Some(range) => {
                            let start = offset(text, range.start);
                            text.replace_range(start..offset(text, range.end).max(start), &change.text);
                        }
                    }
                }

                self.changed.insert(edit.text_document.uri);
            }
            DidCloseTextDocument::METHOD => {
                let Ok(closed) = serde_json::from_value::<lsp_types::DidCloseTextDocumentParams>(params)
                else {
                    return;
                };
                self.contents.remove(&closed.text_document.uri);
                self.changed.insert(closed.text_document.uri);
            }
            _ => {}
        }
    }

    /// The diagnostics of a document. One that was closed has none.
    fn diagnostics(&self, uri: Uri) -> PublishDiagnosticsParams {
        let found = self.contents.get(&uri).into_iter().flat_map(|text| {
            ide::diagnostics(text).into_iter().map(|found| Diagnostic {
                range: range(text, found.span),
                severity: Some(match found.severity {
                    Severity::Error => DiagnosticSeverity::ERROR,
                    Severity::Warning => DiagnosticSeverity::WARNING,
                }),
                code: Some(NumberOrString::String(found.code.to_owned())),
                source: Some("kapacitor".to_owned()),
                message: found
                    .help
                    .into_iter()
                    .fold(found.message, |message, help| format!("{message}\n{help}")),
                ..Diagnostic::default()
            })
        });
        let diagnostics = found.collect();
        PublishDiagnosticsParams { uri, diagnostics, version: None }
    }

    /// The text and the byte that a request is about.
    fn place(&self, at: &TextDocumentPositionParams) -> Option<(&str, usize)> {
        let text = self.contents.get(&at.text_document.uri)?;
        Some((text, offset(text, at.position)))
    }

    fn handle_request(&self, method: &str, params: Value) -> Response {
        match method {
            Completion::METHOD => respond::<Completion>(params, |params| {
                let (text, at) = self.place(&params.text_document_position)?;
                Some(CompletionResponse::Array(completions(text, at)))
            }),
            HoverRequest::METHOD => respond::<HoverRequest>(params, |params| {
                let (text, at) = self.place(&params.text_document_position_params)?;
                let hover = ide::hover(text, at)?;
                Some(Hover {
                    contents: HoverContents::Markup(markdown(hover.text)),
                    range: Some(range(text, hover.span)),
                })
            }),
            GotoDefinition::METHOD => respond::<GotoDefinition>(params, |params| {
                let at = params.text_document_position_params;
                let (text, offset) = self.place(&at)?;
                let range = range(text, ide::definition(text, offset)?);
                Some(GotoDefinitionResponse::Scalar(Location { uri: at.text_document.uri, range }))
            }),
            SignatureHelpRequest::METHOD => respond::<SignatureHelpRequest>(params, |params| {
                let (text, at) = self.place(&params.text_document_position_params)?;
                ide::signature(text, at).map(signatures)
            }),
            Formatting::METHOD => respond::<Formatting>(params, |params| {
                let text = self.contents.get(&params.text_document.uri)?;
                // If formatting fails, the diagnostics already show the errors.
                let new_text = ide::format(text).ok().filter(|formatted| formatted != text)?;
                let whole = tick::ast::Span { start: 0, end: text.len() as u32 };
                Some(vec![TextEdit { range: range(text, whole), new_text }])
            }),
            _ => Err((ErrorCode::MethodNotFound, format!("{method} is not supported"))),
        }
    }
}

fn markdown(value: String) -> MarkupContent {
    MarkupContent { kind: MarkupKind::Markdown, value }
}

fn completions(text: &str, at: usize) -> Vec<CompletionItem> {
    let found = ide::complete(text, at, &[]);
    let range = range(text, found.replaces);
    let item = |(place, item): (usize, ide::Completion)| CompletionItem {
        kind: Some(match item.kind {
            CompletionKind::Node => CompletionItemKind::CLASS,
            CompletionKind::Property => CompletionItemKind::PROPERTY,
            CompletionKind::Handler => CompletionItemKind::METHOD,
            CompletionKind::Function => CompletionItemKind::FUNCTION,
            CompletionKind::Variable => CompletionItemKind::VARIABLE,
            CompletionKind::Field => CompletionItemKind::FIELD,
            CompletionKind::Keyword => CompletionItemKind::KEYWORD,
        }),
        detail: item.detail.lines().next().map(str::to_owned),
        documentation: (!item.about.is_empty()).then(|| Documentation::MarkupContent(markdown(item.about))),
        sort_text: Some(format!("{place:04}")),
        text_edit: Some(TextEdit { range, new_text: item.name.clone() }.into()),
        label: item.name,
        ..CompletionItem::default()
    };
    found.items.into_iter().enumerate().map(item).collect()
}

fn signatures(signature: ide::Signature) -> SignatureHelp {
    let information = |call: &str| SignatureInformation {
        label: call.to_owned(),
        documentation: Some(Documentation::MarkupContent(markdown(signature.about.clone()))),
        parameters: Some(parameters(call)),
        active_parameter: None,
    };

    SignatureHelp {
        signatures: signature.call.lines().map(information).collect(),
        active_signature: None,
        active_parameter: Some(signature.argument as u32),
    }
}

/// The arguments in an example of a call.
fn parameters(call: &str) -> Vec<ParameterInformation> {
    let inner =
        call.split_once('(').map_or("", |(_, rest)| rest.rsplit_once(')').map_or(rest, |(inner, _)| inner));
    let mut depth = 0;
    let parts = inner.split(|c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ',' && depth == 0
    });
    let label = |part: &str| ParameterLabel::Simple(part.trim().to_owned());
    parts.map(|part| ParameterInformation { label: label(part), documentation: None }).collect()
}
