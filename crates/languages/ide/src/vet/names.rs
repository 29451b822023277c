//! Variables and databases.

use super::{Findings, Flow};
use std::collections::BTreeSet;
use tick::ast::{Expr, ExprKind, StatementKind};

pub fn unused(flow: &Flow<'_>, found: &mut Findings) {
    let mut used = BTreeSet::new();
    for statement in &flow.script.program.statements {
        if let StatementKind::Declaration { value: expr, .. } | StatementKind::Expression(expr) =
            &statement.kind
        {
            collect(expr, &mut used);
        }
    }

    // A chain creates nodes even if its variable is unused.
    let values = tick::declared_vars(&flow.script.program).into_iter().filter(|var| var.value_type.is_some());
    for var in values.filter(|var| !used.contains(var.name.name.as_str())) {
        found.add(
            var.name.span,
            format!("Nothing uses {}, so changing it changes nothing.", var.name.name),
            "Use it, or remove it.",
        );
    }
}

fn collect<'a>(expr: &'a Expr, used: &mut BTreeSet<&'a str>) {
    match &expr.kind {
        ExprKind::Ident(name) => {
            used.insert(name);
        }
        ExprKind::Unary { operand, .. } => collect(operand, used),
        ExprKind::Binary { left, right, .. } => {
            collect(left, used);
            collect(right, used);
        }
        ExprKind::Call(tick::ast::Call { args: parts, .. }) | ExprKind::List(parts) => {
            for part in parts.iter() {
                collect(part, used);
            }
        }
        ExprKind::Chain { receiver, member, .. } => {
            collect(receiver, used);
            if let ExprKind::Call(_) = member.kind {
                collect(member, used);
            }
        }
        ExprKind::Lambda(body) => collect(body, used),
        _ => {}
    }
}

pub fn foreign_database(flow: &Flow<'_>, found: &mut Findings) {
    let dbrps = tick::dbrps(&flow.script.program);
    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "from" && !dbrps.is_empty()) {
        let db = step.text("database");
        let rp = step.text("retentionPolicy");
        let is_match = |wanted: Option<&str>, given: &str| wanted.is_none_or(|wanted| wanted == given);
        if !dbrps.iter().any(|(own_db, own_rp)| is_match(db, own_db) && is_match(rp, own_rp)) {
            let call = step.property("database").or(step.property("retentionPolicy")).unwrap_or(&step.call);
            let given: Vec<String> = dbrps.iter().map(|(db, rp)| format!("{db}.{rp}")).collect();
            found.at(
                call,
                format!("The task receives points from {} only, so none arrives here.", given.join(", ")),
                "Add a line with dbrp \"database\".\"retention policy\", or correct the names.",
            );
        }
    }
}
