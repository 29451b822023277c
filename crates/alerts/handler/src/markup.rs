//! Escapes the values in a message for the markup of a chat service. What the template's author wrote stays.

mod shorten;

use shorten::{Shortened, close_html, shorten};
use template::{MarkedText, Origin};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Markup {
    Plain,
    Slack,
    Html,
    TelegramMarkdown,
    TelegramMarkdownV2,
    Discord,
    /// Markdown in which `@name` notifies someone: Mattermost, Rocket.Chat and the content of Discord's messages.
    Chat,
    /// Teams: a subset of CommonMark without code spans.
    AdaptiveCard,
    /// Teams: Markdown with HTML.
    MessageCard,
    /// Jira's wiki markup.
    Jira,
}

/// Stands in for a backtick inside code, where Markdown has no escapes.
const BACKTICK: &str = "\u{2cb}";

impl Markup {
    /// Shortens the message to `chars_max` characters, not counting escapes, and escapes its values.
    pub fn escape(self, message: &MarkedText, chars_max: usize) -> String {
        let mut out = String::new();
        let mut closer = "";
        let Shortened { message, lost_its_end } = shorten(&self.resolve_trusted(message), chars_max);
        for (origin, text) in message.parts() {
            if origin == Origin::Author {
                closer = self.scan(closer, text);
                out.push_str(text);
            } else {
                let escaped = self.value(text, closer, &out);
                out.push_str(&escaped);
            }
        }

        if !lost_its_end {
            return out;
        }
        let balanced = if self == Markup::Html { close_html(out) } else { out + closer };
        balanced + "…"
    }

    /// [`Self::escape`] for a string that is one value.
    pub fn escape_value(self, text: &str, chars_max: usize) -> String {
        self.escape(&MarkedText::new(Origin::Value, text), chars_max)
    }

    /// Turns trusted text that contains markup into the author's. Other trusted text, such as `db_ops`, is escaped like any
    /// value, because services garble or reject stray delimiters. Slack tolerates them.
    fn resolve_trusted(self, message: &MarkedText) -> MarkedText {
        let mut resolved = MarkedText::default();
        // Markup may enclose a value, as in the ID `*{{ .Name }}*`, so adjacent inserted parts are judged together.
        for run in message
            .parts()
            .chunk_by(|(previous, _), (next, _)| *previous != Origin::Author && *next != Origin::Author)
        {
            let outline: String = run
                .iter()
                .map(|&(origin, text)| if origin == Origin::Trusted { text } else { "0" })
                .collect();
            let is_markup = self == Markup::Slack || self.occurs_in(&outline);
            for &(origin, text) in run {
                resolved
                    .push(if origin == Origin::Trusted && is_markup { Origin::Author } else { origin }, text);
            }
        }
        resolved
    }

    /// Whether a string has a link, a mention, a tag or an emphasis of this markup.
    fn occurs_in(self, text: &str) -> bool {
        match self {
            Markup::Plain | Markup::Jira => false,
            Markup::Html => has_tag(text),
            Markup::TelegramMarkdown | Markup::TelegramMarkdownV2 => has_markdown(text),
            Markup::Slack | Markup::Discord | Markup::Chat | Markup::AdaptiveCard | Markup::MessageCard => {
                has_tag(text) || has_markdown(text)
            }
        }
    }

    /// The delimiters of the spans in which values need other escapes than outside.
    fn spans(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Markup::Slack => &[("<", ">")],
            Markup::TelegramMarkdown => &[("```", "```"), ("`", "`"), ("*", "*"), ("_", "_"), ("[", "]")],
            Markup::Discord | Markup::Chat => &[("```", "```"), ("``", "``"), ("`", "`"), ("](", ")")],
            Markup::AdaptiveCard => &[("](", ")")],
            Markup::MessageCard => {
                &[("```", "```"), ("`", "`"), ("](", ")"), ("<a ", ">"), ("<img ", ">"), ("<pre>", "</pre>")]
            }
            Markup::Plain | Markup::Html | Markup::TelegramMarkdownV2 | Markup::Jira => &[],
        }
    }

    /// Returns the delimiter that closes the span which is open after `text`; empty outside of spans.
    fn scan(self, mut closer: &'static str, mut text: &str) -> &'static str {
        while let Some(first) = text.chars().next() {
            let opened = self.spans().iter().find(|(opener, _)| text.starts_with(opener));
            let length;
            (length, closer) = match (closer, opened) {
                ("", _) if first == '\\' && text[1..].starts_with(['_', '*', '`', '[']) => (2, ""),
                ("", Some((opener, closer))) => (opener.len(), *closer),
                ("]", _) if text.starts_with("](") => (2, ")"),
                // The label of a Slack link is ordinary text.
                (">", _) if first == '|' => (1, ""),
                _ if !closer.is_empty() && text.starts_with(closer) => (closer.len(), ""),
                _ => (first.len_utf8(), closer),
            };
            text = &text[length..];
        }
        closer
    }

    fn value(self, text: &str, closer: &str, before: &str) -> String {
        match (self, closer) {
            (Markup::Plain, _) => text.to_owned(),
            (Markup::Slack, ">") => entities(text).replace('|', "%7C"),
            (Markup::Slack, _) => entities(text),
            (Markup::Html, _) | (Markup::MessageCard, ">" | "</pre>") => {
                entities(text).replace('"', "&quot;").replace('\'', "&#39;")
            }
            (Markup::TelegramMarkdownV2, _) => {
                // Templates for Alertmanager escape their values themselves, as with `reReplaceAll "([.-])" "\\$1"`.
                let is_escaped = (before.len() - before.trim_end_matches('\\').len()) % 2 == 1;
                let escaped = backslashes(text, "\\_*[]()~`>#+-=|{}.!");
                if is_escaped { escaped.trim_prefix('\\').to_owned() } else { escaped }
            }
            (_, "`" | "``" | "```") => text.replace('`', BACKTICK),
            (_, ")") => gofmt::url::escape_only(text, " ()"),
            (_, "]") => text.replace(']', "\u{ff3d}"),
            (Markup::TelegramMarkdown, "") => backslashes(text, "_*`["),
            // Escapes do not work inside an entity, so it is closed and opened again.
            (Markup::TelegramMarkdown, _) => text.replace(closer, &format!("{closer}\\{closer}{closer}")),
            (Markup::Jira, _) => markdown(text, before, "*_^~+?!{}[]|"),
            (Markup::Discord, _) => markdown(text, before, "\\*_~`|[]<"),
            (Markup::Chat, _) => without_mentions(&Markup::Discord.value(text, closer, before), before),
            (Markup::AdaptiveCard, _) => markdown(text, before, "\\*_~`[]<"),
            (Markup::MessageCard, _) => markdown(&entities(text), before, "\\*_~`[]"),
        }
    }
}

/// Puts a zero-width space after each `@` that begins a word. After the author's `@`, the value is meant as a name.
fn without_mentions(text: &str, before: &str) -> String {
    let mut out = String::new();
    let mut is_in_word = before.ends_with(char::is_alphanumeric);
    for c in text.chars() {
        out.push(c);
        if c == '@' && !is_in_word {
            out.push('\u{200b}');
        }
        is_in_word = c.is_alphanumeric();
    }
    out
}

/// Finds `<b>` and `<@123>`, but not `a < 5`.
fn has_tag(text: &str) -> bool {
    let starts_name = |c: char| c.is_ascii_alphabetic() || "@#!:".contains(c);
    text.split('<').skip(1).any(|rest| rest.starts_with(starts_name) && rest.contains('>'))
}

/// Finds `[a](b)` and `*a*`, but not `a_b_c` or `2 * 3 * 4`.
fn has_markdown(text: &str) -> bool {
    let has_span = |delimiter: &str| {
        text.match_indices(delimiter).any(|(at, _)| {
            let Some((inside, after)) = text[at + delimiter.len()..].split_once(delimiter) else {
                return false;
            };
            let is_in_word =
                text[..at].ends_with(char::is_alphanumeric) || after.starts_with(char::is_alphanumeric);
            !is_in_word && !inside.is_empty() && !inside.starts_with(' ')
        })
    };
    text.contains("](") || ["*", "_", "`", "~", "||"].into_iter().any(has_span)
}

pub(crate) fn text_to_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('\n', "<br>\n")
}

/// Escapes `&`, `<` and `>`. Entities that are already there stay.
fn entities(text: &str) -> String {
    let is_entity = |rest: &str| {
        let number = rest.strip_prefix('#').map(|rest| rest.trim_start_matches(|c: char| c.is_ascii_digit()));
        ["amp;", "lt;", "gt;", "quot;"].iter().any(|name| rest.starts_with(name))
            || number.is_some_and(|end| end.starts_with(';') && end.len() + 1 < rest.len())
    };

    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' if !is_entity(&text[at + 1..]) => out.push_str("&amp;"),
            c => out.push(c),
        }
    }
    out
}

/// Puts a backslash before each special character, unless all of them already have one.
fn backslashes(text: &str, special: &str) -> String {
    let mut chars = text.chars();
    let mut is_escaped = true;
    while is_escaped && let Some(c) = chars.next() {
        is_escaped = match c {
            '\\' => chars.next().is_some_and(|next| next.is_ascii_punctuation()),
            c => !special.contains(c),
        };
    }

    let backslash = |c| (!is_escaped && special.contains(c)).then_some('\\');
    text.chars().flat_map(|c| backslash(c).into_iter().chain([c])).collect()
}

/// Backslashes are not escapes inside URLs, and some characters are markup only at the start of a line.
fn markdown(text: &str, before: &str, special: &str) -> String {
    let is_url = |word: &str| word.starts_with("http://") || word.starts_with("https://");
    let last_word = before.rsplit(char::is_whitespace).next().unwrap_or_default();
    let mut in_url = is_url(last_word.trim_start_matches(['<', '(']));
    let mut starts_line = before.rsplit('\n').next().unwrap_or_default().trim().is_empty();
    let mut out = String::new();
    for word in text.split_inclusive(char::is_whitespace) {
        if std::mem::take(&mut in_url) || is_url(word) {
            out.push_str(&gofmt::url::escape_only(word, "<>[]*|`\\"));
        } else {
            if starts_line && word.starts_with(['#', '-', '>']) {
                out.push('\\');
            }
            out.push_str(&backslashes(word, special));
        }
        starts_line = word.ends_with('\n') || (starts_line && word.trim().is_empty());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `§` stands for the value.
    fn message(template: &str, value: &str) -> MarkedText {
        let (before, after) = template.split_once('§').expect("a placeholder");
        let mut marked = MarkedText::new(Origin::Author, before);
        marked.push(Origin::Value, value);
        marked.push(Origin::Author, after);
        marked
    }

    #[test]
    fn values_stay_text_and_markup_stays_markup() {
        use Markup::{AdaptiveCard, Discord, Html, MessageCard, Slack, TelegramMarkdown, TelegramMarkdownV2};

        for (markup, template, value, expected) in [
            (Slack, "<!here> *§*", "<!channel> & co", "<!here> *&lt;!channel&gt; &amp; co*"),
            (Slack, "§", "&lt;a&gt; &amp; &#34; &#;", "&lt;a&gt; &amp; &#34; &amp;#;"),
            (Slack, "<http://a/§|link>", "b|c", "<http://a/b%7Cc|link>"),
            (Slack, "<http://a|§>", "b|c>", "<http://a|b|c&gt;>"),
            (Html, "<a href=\"§\">", "\"><b>", "<a href=\"&quot;&gt;&lt;b&gt;\">"),
            (TelegramMarkdown, "*a* §", "db_1*[`", r"*a* db\_1\*\[\`"),
            (TelegramMarkdown, "*§*", "db_1*2", r"*db_1*\**2*"),
            (TelegramMarkdown, r"\* §", "db_1", r"\* db\_1"),
            (TelegramMarkdown, "`§`", "db_1`", "`db_1\u{2cb}`"),
            (TelegramMarkdown, "[a](http://b/§) c", "d_e)", "[a](http://b/d_e%29) c"),
            (TelegramMarkdown, "§", r"db\_1", r"db\_1"),
            (TelegramMarkdownV2, "*§*", "m:host=db_1,q=-1.5", r"*m:host\=db\_1,q\=\-1\.5*"),
            (TelegramMarkdownV2, "§", r"1\.5", r"1\.5"),
            (TelegramMarkdownV2, "§", r"C:\dir\.", r"C:\\dir\\\."),
            (Discord, "**§**", "[a](http://b) <@1> c_d", r"**\[a\](http://b) \<@1> c\_d**"),
            (Markup::Chat, "@here @§", "db @all a@b_c", "@here @db @\u{200b}all a@b\\_c"),
            (Discord, "§", "# a-b\n> c", "\\# a-b\n\\> c"),
            (Discord, "```§```", "a_b", "```a_b```"),
            (Discord, "see http://a/§", "b_c d_e", r"see http://a/b_c d\_e"),
            (Discord, "§", "https://a/b_c", "https://a/b_c"),
            (AdaptiveCard, "**§**", "[a](http://b) _c_ & d", r"**\[a\](http://b) \_c\_ & d**"),
            (AdaptiveCard, "[a](http://b/§)", "c_d)", "[a](http://b/c_d%29)"),
            (AdaptiveCard, "§", r"db\_1", r"db\_1"),
            (MessageCard, "<b>§</b>", "<a href=x>_c_", r"<b>&lt;a href=x&gt;\_c\_</b>"),
            (MessageCard, "<a href=\"http://b/§\">c</a>", "d_e\"", "<a href=\"http://b/d_e&quot;\">c</a>"),
            (MessageCard, "<pre>§</pre>", "a_b<", "<pre>a_b&lt;</pre>"),
            (MessageCard, "1 < 2 §", "*&amp;", r"1 < 2 \*&amp;"),
        ] {
            assert_eq!(markup.escape(&message(template, value), 100), expected, "{markup:?} {template}");
        }
    }

    #[test]
    fn trusted_text_is_escaped_unless_it_has_markup() {
        use Markup::{AdaptiveCard, Discord, Html, TelegramMarkdown, TelegramMarkdownV2};

        for (markup, template, value, expected) in [
            (TelegramMarkdown, "*disk* §", "db_1", r"*disk* db\_1"),
            (TelegramMarkdown, "*§*", "db", "*db*"),
            (TelegramMarkdown, "cpu_load_high/§", "*a*", r"cpu\_load\_high/\*a\*"),
            (TelegramMarkdown, "_internal_§", "a", r"\_internal\_a"),
            (TelegramMarkdownV2, "cpu-high.§", "a", r"cpu\-high\.a"),
            (Html, "<b>§</b>", "<i>", "<b>&lt;i&gt;</b>"),
            (Html, "idle <5 or >§", "9", "idle &lt;5 or &gt;9"),
            (Discord, "<@1> §", "<@2>", r"<@1> \<@2>"),
            (Discord, "2 * 3 * §", "4", r"2 \* 3 \* 4"),
            (AdaptiveCard, "**§**", "_a_", r"**\_a\_**"),
            (AdaptiveCard, "[a](http://b/§)", "c)", "[a](http://b/c%29)"),
        ] {
            assert_eq!(
                markup.escape(&message(template, value).to_inserted(), 100),
                expected,
                "{markup:?} {template}"
            );
        }
    }

    #[test]
    fn a_long_value_is_cut_before_the_markup_around_it() {
        assert_eq!(Markup::Html.escape(&message("<b>§</b>", "<123456789"), 11), "<b>&lt;12…</b>");
        assert_eq!(Markup::Html.escape(&message("§ 123456789", "<"), 5), "&lt; 12…");
    }

    #[test]
    fn a_long_message_is_cut_outside_of_its_markup() {
        for (markup, template, chars_max, expected) in [
            (Markup::Html, "<b>§</b> one\n<b>two</b> three", 22, "<b>a</b> one\n…"),
            (Markup::Html, "§ <a href=\"http://wiki\">disks</a>", 12, "a …"),
            (Markup::Html, "<pre><b>§</b> &amp; some more</pre>", 17, "<pre><b>a</b> </pre>…"),
            (Markup::Html, "<i><a href=\"b\">§ and more</a></i>", 21, "<i><a href=\"b\">a and</a></i>…"),
            (Markup::TelegramMarkdown, "```§ and more```", 9, "```a and```…"),
        ] {
            assert_eq!(markup.escape(&message(template, "a"), chars_max), expected);
        }
    }
}
