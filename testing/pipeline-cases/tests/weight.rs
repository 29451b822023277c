//! Scripts for which a few points may be much work.

use pipeline_cases::server::compile;

#[test]
fn unions_with_themselves_and_forecasts_are_not_light() {
    let unions = |count: usize| {
        let union = |n: usize| format!("var a{} = a{n}|union(a{n})\n", n + 1);
        format!("var a0 = stream|from().measurement('m')\n{}", (0..count).map(union).collect::<String>())
    };

    let window = "stream|from().measurement('m')|window().period(1m).every(1m)";
    for (script, light) in [
        (unions(3), true),
        (unions(6), true),
        (unions(7), false),
        (unions(22), false),
        (format!("{window}|mean('v')"), true),
        (format!("{window}|holtWinters('v', 2, 0, 5s)"), false),
    ] {
        let compiled = compile(&script).expect("a valid script");
        assert_eq!(compiled.graph.is_light(), light, "{script}");
    }
}
