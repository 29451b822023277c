//! Faults between members: packets that are dropped by their addresses, with `nft` in the scenario's
//! own network namespace.

use crate::failure::{Failure, IoContext, Outcome};
use crate::isolation;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};

const PROGRAMS: [&str; 3] = ["nft", "/usr/sbin/nft", "/sbin/nft"];

/// The packet rules of this network namespace. Members send from distinct addresses, which the rules match.
#[derive(Debug)]
pub struct Network {
    program: &'static str,
}

impl Network {
    /// Starts with an empty set of rules. Skips the scenario when this machine cannot have any.
    pub fn open() -> Outcome<Network> {
        isolation::require_inside("a fault of the network")?;
        let found = PROGRAMS.into_iter().find(|program| Command::new(program).arg("-v").output().is_ok());
        let missing = || {
            let text =
                "a fault of the network needs nft (Debian's package nftables: make prerequisites-test)";
            Failure::Skipped(text.to_owned())
        };
        let network = Network { program: found.ok_or_else(missing)? };

        // Packets are dropped where they arrive. The sender would see an error if they were dropped where
        // they leave.
        let chain =
            "add table ip farad\nadd chain ip farad arriving { type filter hook input priority 0; }\n";

        match network.run(chain) {
            Err(Failure::Broken(why)) => {
                Err(Failure::Skipped(format!("nft has no rights or rules here: {why}")))
            }
            right => right.map(|()| network),
        }
    }

    /// Drops all packets between two members.
    pub fn cut(&self, left: Ipv4Addr, right: Ipv4Addr) -> Outcome {
        let rule = |from, to| format!("add rule ip farad arriving ip saddr {from} ip daddr {to} drop\n");
        self.run(&(rule(left, right) + &rule(right, left)))
    }

    /// One member can no longer call another one's `port`, nor send it datagrams; the other way works.
    pub fn cut_one_way(&self, caller: Ipv4Addr, called: SocketAddr) -> Outcome {
        let ip = called.ip();
        let port = called.port();
        let rule = format!("add rule ip farad arriving ip saddr {caller} ip daddr {ip}");
        self.run(&format!("{rule} tcp dport {port} drop\n{rule} meta l4proto udp drop\n"))
    }

    /// Everything goes through again.
    pub fn heal(&self) -> Outcome {
        self.run("flush chain ip farad arriving\n")
    }

    fn run(&self, rules: &str) -> Outcome {
        let mut command = Command::new(self.program);
        command.args(["-f", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().trying("run nft")?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(rules.as_bytes()).trying("send the rules to nft")?;
        }

        let output = child.wait_with_output().trying("wait for nft")?;
        if output.status.success() {
            Ok(())
        } else {
            Err(Failure::broken(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
        }
    }
}
