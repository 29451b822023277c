//! Gives handlers the message templates of the running tasks, by which they find the values to escape.

use crate::host::Host;
use pipeline::nodes::alert::Alert;
use std::any::Any;
use std::sync::Arc;

pub(crate) fn attach(host: &Arc<Host>) {
    // The host owns the deliverer.
    let weak = Arc::downgrade(host);
    host.agreed.deliverer.set_message_templates(move |task, node| {
        let task = weak.upgrade()?.router.task(task)?;
        let index = task.names.iter().position(|name| &**name == node)?;
        let definition: &dyn Any = &*task.graph.nodes[index].definition;
        Some(definition.downcast_ref::<Alert>()?.message_template().to_owned())
    });
}
