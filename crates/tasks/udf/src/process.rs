//! An agent as a process. It runs in a separate process group, so that its children are killed with it.

use crate::stderr::{Source, log};
use crate::{Error, Function, Init};
use std::ffi::OsStr;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Settings of the client `kapacitor`, which agents may call. All other variables `KAPACITOR_*` configure the
/// server, and hold the cluster's secret and passwords.
const CLIENT_SETTINGS: [&str; 2] = ["KAPACITOR_URL", "KAPACITOR_UNSAFE_SSL"];
/// The wait for the last lines of a killed agent. A process that left its group may hold the pipe open.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Process {
    child: Child,
    /// Taken when it is killed. Later another program may get the number.
    group: Option<libc::pid_t>,
    /// Returns the last line of standard error. It keeps running after the process is killed, because the remaining lines
    /// may explain the failure.
    stderr: JoinHandle<String>,
}

impl Process {
    pub fn start(
        function: &Function,
        init: Option<&Init>,
    ) -> Result<(Process, ChildStdout, ChildStdin), Error> {
        let failed = |why| Error::Start { program: function.prog.clone(), why };
        let mut child = command(function).spawn().map_err(failed)?;
        let group = child.id().and_then(|id| id.try_into().ok());
        let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let (Some(group), (Some(stdin), Some(stdout), Some(stderr))) = (group, pipes) else {
            return Err(failed(std::io::ErrorKind::BrokenPipe.into()));
        };

        let source = Source {
            program: function.prog.clone(),
            task: init.map(|init| init.task.clone()),
            node: init.map(|init| init.node.clone()),
        };
        let stderr = tokio::spawn(log(stderr, source));
        Ok((Process { child, group: Some(group), stderr }, stdout, stdin))
    }

    pub fn has_ended(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(Some(_)))
    }

    /// Waits for the end of the process and kills what it leaves behind. Returns whether it succeeded, and how it
    /// ended in words.
    pub async fn end(&mut self, grace_period: Duration) -> (bool, String) {
        let status = timeout(grace_period, self.child.wait()).await;
        self.kill();
        let last_line = match timeout(STDERR_TIMEOUT, &mut self.stderr).await {
            Ok(Ok(line)) if !line.is_empty() => format!("; its last output was: {line}"),
            _ => String::new(),
        };

        match status {
            Ok(Ok(status)) => (status.success(), format!("{status}{last_line}")),
            Ok(Err(error)) => (false, format!("{error}{last_line}")),
            Err(_) => (false, format!("it closed its output and kept running{last_line}")),
        }
    }

    fn kill(&mut self) {
        if let Some(group) = self.group.take() {
            // SAFETY: kill takes no pointers, and the group is the one that was made for this process.
            unsafe { libc::kill(-group, libc::SIGKILL) };
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn command(function: &Function) -> Command {
    let mut command = Command::new(&function.prog);
    for (name, _) in std::env::vars_os().filter(|(name, _)| is_server_setting(name)) {
        command.env_remove(name);
    }
    command.args(&function.args).envs(&function.env);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.process_group(0).kill_on_drop(true);
    command
}

/// Agents must not inherit such variables.
fn is_server_setting(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"KAPACITOR_") && !CLIENT_SETTINGS.iter().any(|kept| name == *kept)
}
