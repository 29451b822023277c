/// `refused` is a silence that the reader has sent, and why it was not made.
pub async fn silences(
    server: &Arc<Server>,
    asked: &Asked,
    refused: Option<(Query, String)>,
) -> Result<Page, Reply> {
    let filter = |name: &str| {
        let texts = asked.query.all(name).filter(|text| !text.is_empty());
        let query = Query(texts.map(|text| ("match".to_owned(), text.to_owned())).collect());
        (!query.0.is_empty()).then(|| Filter::of(&query)).transpose()
    };
    let (matching, made) = (filter("match")?, filter("made")?);
    let (wanted, refused) = match refused {
        Some((form, why)) => (form, Some(why)),
        None => (asked.query.clone(), None),
    };
    let permit = server.cpu.acquire().await;
    let silences = permit.run(|| {
        let (catalog, now) = (server.engine.catalog_in_turn(), engine::clock::wall());
        let mut all: Vec<&Arc<alert::Silence>> = catalog.silences().iter().collect();
        all.sort_by_key(|silence| (silence.spec.state(now), silence.spec.over_at()));
        let show = |silence: &Arc<alert::Silence>| {
            let (spec, (start, end)) = (&silence.spec, silence.spec.window(now));
            console::silences::Silence {
                id: spec.id.to_string(),
                state: spec.state(now).name(),
                matchers: spec.matchers.clone(),
                start,
                end,
                author: spec.author.clone(),
                comment: spec.comment.clone(),
            }
        };
        let count = |filter: &Filter| select(&catalog, filter, 1).0.iter().sum();
        console::silences::Silences {
            all: all.into_iter().map(show).collect(),
            wanted,
            matching: matching.as_ref().map(count),
            refused,
            made: made.as_ref().map(count),
            may_change: asked.may_change,
        }
    });
    Ok(Page::new(Place::Alerts, "Silences", console::silences::silences(&silences)))
}

impl Sent {
    async fn silence(&self) -> Result<Reply, Reply> {
        let matchers = self.form.get("match").lines().map(str::trim).filter(|line| !line.is_empty());
        let matchers: Vec<&str> = matchers.collect();
        let body = json!({
            "matchers": matchers,
            "duration": self.form.get("duration"),
            "comment": self.form.get("comment"),
            "author": self.asked.user_name(),
        });
        let path = "/kapacitor/v1/alerts/silences";
        match self.ask(Method::POST, path, body, silences::create).await {
            Ok(()) => {
                let made: Vec<(&str, &str)> = matchers.iter().map(|matcher| ("made", *matcher)).collect();
                Ok(Reply::see_other(&page(&["silences"], &made)))
            }
            Err(refusal) if refusal.status == StatusCode::BAD_REQUEST => {
                let refused = Some((self.form.clone(), refusal.error_text()));
                Ok(super::alerts::silences(&self.server, &self.asked, refused).await?.reply(&self.asked))
            }
            Err(refusal) => Err(refusal),
        }
    }

}
