//! Warnings about tasks and handlers that need a service which is missing or disabled.

use crate::engine::Engine;
use alert_types::HandlerSpec;
use handler::ServiceProblem;
use member::host::unusable::HANDLERS_MAX;
use model::Name;
use pipeline::nodes::http_post::HttpPost;
use pipeline::task::Task;
use replay::specs;
use std::any::Any;
use std::collections::BTreeSet;

impl Engine {
    /// Warnings about the parts of a task that do not fit this server's configuration, such as unusable receivers.
    pub fn task_warnings(&self, task: &Task) -> Vec<String> {
        let posts = self.missing_endpoints(task).into_iter();
        let posts = posts.map(|(node, why)| format!("{node} posts nothing: {why}"));
        let specs = task.alerts.iter().flat_map(specs);
        let alerts: BTreeSet<String> = specs.flat_map(|spec| self.handler_warnings(&spec)).collect();
        let tables = task.sideloads.iter().filter_map(|node| Some((&node.node, node.table()?)));
        let tables = tables.filter(|(_, name)| !self.catalog().tables().contains_key(*name));
        let tables =
            tables.map(|(node, name)| format!("{node} uses its defaults: there is no table {name:?}"));
        let interval = task.rule_group().and_then(|rules| self.outdated_interval(&rules.task));
        posts.chain(alerts).chain(tables).chain(interval).collect()
    }

    /// The running tasks that post to endpoints which the configuration lacks.
    pub fn posts_to_nowhere(&self) -> Vec<String> {
        let tasks = self.host.router.tasks();
        let lacking = tasks.iter().flat_map(|task| {
            self.missing_endpoints(task)
                .into_iter()
                .map(|(node, why)| format!("{node} of task {} posts nothing: {why}", task.id))
        });
        lacking.take(HANDLERS_MAX).collect()
    }

    /// The nodes that post to endpoints which the configuration lacks, and why they cannot.
    pub(crate) fn missing_endpoints(&self, task: &Task) -> Vec<(Name, String)> {
        let server = self.host.configuration.server.load();
        let nodes = task.graph.nodes.iter().zip(&task.names);
        let missing = nodes.filter_map(|(node, name)| {
            let definition: &dyn Any = &*node.definition;
            let post: &HttpPost = definition.downcast_ref()?;
            Some((name.clone(), post.missing_endpoint(&server)?))
        });
        missing.collect()
    }

    /// Warnings about a handler that is unusable in this configuration, deprecated, or probably misconfigured.
    pub fn handler_warnings(&self, spec: &HandlerSpec) -> Vec<String> {
        let unusable = self.deliverer.unusable(spec).map(|(_, ServiceProblem { why, is_off })| {
            let fate = if is_off { "are dropped" } else { "stay queued for a day" };
            format!("alerts for {} {fate}: {why}", spec.kind)
        });
        let deprecated = handler::deprecation(spec, &self.configuration().borrow()).map(str::to_owned);
        let lacks_tree = *spec.kind == *alert_types::ROUTE && self.catalog().routes().is_none();
        let unusable = unusable.or_else(|| lacks_tree.then(|| alert_types::NO_TREE_WARNING.to_owned()));
        let borrowed = handler::borrowed_secrets(spec, &self.configuration().borrow()).into_iter().map(|option| {
            let kind = &spec.kind;
            format!("{kind} sends the {option} of [{kind}] to its url, which has another host: give it its own {option}")
        });
        unusable
            .into_iter()
            .chain(deprecated)
            .chain(borrowed)
            .chain(handler::definition::warnings(spec))
            .collect()
    }

    /// The warnings about the handlers of the topics that a task's script names.
    pub fn topic_handler_warnings(&self, task: &Task) -> Vec<String> {
        let topics: BTreeSet<&str> = task.alerts.iter().filter_map(|alert| alert.named.as_deref()).collect();
        let handlers: Vec<_> = {
            let catalog = self.catalog();
            let open = topics
                .into_iter()
                .filter_map(|name| Some((name, catalog.topic(name).filter(|topic| topic.is_open())?)));
            open.flat_map(|(name, topic)| {
                topic.handlers().iter().map(move |handler| (name, handler.spec.clone()))
            })
            .collect()
        };

        let warnings = handlers.into_iter().flat_map(|(topic, spec)| {
            let found = self.handler_warnings(&spec).into_iter();
            found.map(move |warning| format!("handler {topic}/{}: {warning}", spec.id))
        });
        warnings.take(HANDLERS_MAX).collect()
    }
}
