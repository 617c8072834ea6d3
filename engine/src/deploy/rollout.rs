//! Takes the bundles to their hosts, one after the other, or says how to (F7).

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use assize_api::{ClusterStatus, Member, Members, Role, Wish};
use assize_tools::aside::say;
use serde::de::DeserializeOwned;

use super::host::{Answer, Host, quoted};
use super::order::{self, Due, Obstacle, State, States, Step};
use super::plan::Plan;
use super::{Failure, NewCluster, await_within, read};
use crate::exit::Exit;

struct Rollout<'a> {
    plan: &'a Plan,
    command: &'a NewCluster,
    program: String,
    /// The text of the operator's identity.
    operator: String,
    /// The hosts that lack their bundle.
    due: BTreeMap<String, Due>,
}

pub(super) fn roll_out(plan: &Plan, command: &NewCluster) -> Result<(), Failure> {
    let program: String = std::env::current_exe()?.file_name().unwrap_or_default().to_string_lossy().into();
    let identity: PathBuf = plan.directory.join("tls/operator.pem");
    let options = format!("--http {} --identity {}", plan.http(plan.hosts.ids.keys()), identity.display());
    if !command.ssh {
        say_steps(plan, &program, &options);
        // A first run with --ssh may follow, with the same hosts.
        return plan.commit();
    }
    let due = plan.hosts.ids.keys().map(|host| (host.clone(), Due::Untried)).collect();
    let mut rollout = Rollout { plan, command, program, operator: read(&identity)?, due };
    let status: String = rollout.run().map_err(|failure| rollout.with_rest(failure))?;
    say(format_args!("== {} ctl status {options}", rollout.program));
    // The rollout is complete, whether anybody reads this or not.
    let _ = io::stdout().write_all(status.as_bytes());
    Ok(())
}

fn say_steps(plan: &Plan, program: &str, options: &str) {
    if plan.changes_hosts() {
        say(format_args!("First run: {program} ctl members match {} {options}", plan.entries().join(",")));
    }
    for (host, _) in plan.last_to_leave().chain(&plan.hosts.ids) {
        say(format_args!(
            "Copy {} to {host}, and run there: sudo {program} install {host}.bundle",
            plan.bundle_of(host).display()
        ));
    }
    say(format_args!("Then: {program} ctl status {options}"));
}

impl Rollout<'_> {
    /// Returns the cluster's status.
    fn run(&mut self) -> Result<String, Failure> {
        self.check_hosts()?;
        self.match_members()?;
        self.plan.commit()?;
        let mut is_settled: bool = false;
        while !self.due.is_empty() {
            let (step, states) = self.await_that(|| {
                let states: States = self.ask(self.plan.hosts.ids.keys());
                Ok((order::next_step(&self.due, &states)?, states))
            })?;
            if step.may_restart && states[&step.host] == State::Ready && !is_settled {
                // That may take long, so all hosts are asked again after it.
                self.await_that(|| self.have_members_their_roles(&step.host))?;
                is_settled = true;
            } else {
                self.take(&step)?;
            }
        }
        self.await_that(|| {
            let states: States = self.ask(self.plan.hosts.ids.keys());
            order::all_ready(&states)?;
            let host: String = order::any_ready(&states)?;
            self.have_members_their_roles(&host)?;
            let status: Answer =
                self.ctl(&host, "status").map_err(|Failure(_, why)| Obstacle::passing(why))?;
            match status.code {
                Some(0) => Ok(status.output),
                _ => Err(Obstacle::passing(format!("{}{}", status.output, status.errors).trim().to_owned())),
            }
        })
    }

    /// Refuses before anything is changed.
    fn check_hosts(&self) -> Result<(), Failure> {
        let port: u16 = self.plan.federation_port();
        for name in self.plan.hosts.ids.keys() {
            let host: Host = self.host(name);
            let installed = match host.greet() {
                Ok(installed) => installed,
                // A misspelled host must get no id.
                Err(failure) if !self.plan.before.ids.contains_key(name) => return Err(failure),
                Err(_) => continue,
            };
            let moves: bool = installed.listens("federation").is_some_and(|former| former.port != port);
            if moves && self.plan.before.ids.len() > 1 && host.state() != State::Down {
                Err(format!(
                    "{name} runs with another port in [listen] federation, and its peers would lose it at its restart. \
                     Set that port again, or stop all replicas first"
                ))?;
            }
        }
        Ok(())
    }

    /// The cluster hears of new members before they start.
    fn match_members(&mut self) -> Result<(), Failure> {
        let plan: &Plan = self.plan;
        let kept: Vec<&String> =
            plan.hosts.ids.keys().filter(|host| plan.before.ids.contains_key(*host)).collect();
        let asked: Vec<&String> = if kept.is_empty() { plan.before.ids.keys().collect() } else { kept };
        let speaker: String = match order::any_ready(&self.ask(asked.iter().copied())) {
            Ok(host) => host,
            Err(_) if plan.changes_hosts() => self.mend_until(&asked, order::any_ready)?,
            Err(_) => return Ok(()),
        };
        let view: ClusterStatus = self.document(&speaker, "status")?;
        let is_planned = |id: u8| plan.hosts.ids.values().any(|planned| *planned == id);
        let voters = || view.replicas.iter().filter(|seen| seen.role == Role::Voter);
        // A voter that nobody reaches can always be replaced: it goes only when its successor has caught up.
        if voters().count() > plan.hosts.ids.len()
            || voters().any(|seen| !is_planned(seen.replica) && seen.reached)
        {
            let staying = plan.hosts.ids.iter().filter(|(_, id)| voters().any(|seen| seen.replica == **id));
            self.mend_until(&staying.map(|(host, _)| host).collect::<Vec<&String>>(), order::all_ready)?;
        }
        let confirm: &str = if self.command.confirm { " --confirm" } else { "" };
        let words = format!("members match {}{confirm}", quoted(&plan.entries().join(",")));
        let answer: Answer = self.ctl(&speaker, &words)?.or_failure("the change of the members")?;
        for warning in answer.errors.lines() {
            say(warning);
        }
        for (host, _) in plan.last_to_leave() {
            self.host(host).install(&read(&plan.bundle_of(host))?, false)?;
        }
        Ok(())
    }

    /// Starts those of these hosts that are down, and waits for a condition.
    fn mend_until<T>(
        &mut self,
        hosts: &[&String],
        condition: fn(&States) -> Result<T, Obstacle>,
    ) -> Result<T, Failure> {
        for name in hosts {
            let host: Host = self.host(name);
            if self.due.contains_key(*name) && host.state() == State::Down {
                // It stays due, because it may take the new list of members only after the change.
                host.install(&read(&self.plan.bundle_of(name))?, true)?;
            }
        }
        self.await_that(|| condition(&self.ask(hosts.iter().copied())))
    }

    fn take(&mut self, step: &Step) -> Result<(), Failure> {
        let bundle: String = read(&self.plan.bundle_of(&step.host))?;
        if self.host(&step.host).install(&bundle, step.may_restart)? {
            self.due.remove(&step.host);
        } else {
            self.due.insert(step.host.clone(), Due::NeedsRestart);
        }
        Ok(())
    }

    /// Until then the voters may be others than the hosts that are asked.
    fn have_members_their_roles(&self, host: &str) -> Result<(), Obstacle> {
        let list: Members =
            self.document(host, "members").map_err(|Failure(_, why)| Obstacle::passing(why))?;
        let is_planned = |member: &Member| self.plan.hosts.ids.values().any(|id| *id == member.id);
        for member in &list.members {
            match (member.role, member.wish) {
                (Role::Voter, Wish::Vote) if !is_planned(member) => {
                    let why = format!("member {} votes, and is none of the hosts", member.id);
                    return Err(Obstacle { why, may_pass: false });
                }
                (Role::Voter, Wish::Vote) | (Role::Learner, Wish::Learn) => {}
                _ => {
                    let why: &str = list.waits.as_deref().unwrap_or("the members catch up");
                    return Err(Obstacle::passing(why.to_owned()));
                }
            }
        }
        Ok(())
    }

    /// Side by side, so that no answer is old when the last one comes.
    fn ask<'h>(&self, hosts: impl Iterator<Item = &'h String>) -> States {
        thread::scope(|scope| {
            let asked: Vec<_> = hosts.map(|name| (name, scope.spawn(|| self.host(name).state()))).collect();
            asked.into_iter().map(|(name, asked)| (name.clone(), asked.join().expect("no panic"))).collect()
        })
    }

    fn document<T: DeserializeOwned>(&self, host: &str, command: &str) -> Result<T, Failure> {
        let answer: Answer = self.ctl(host, &format!("{command} --json"))?;
        // The host's shell may print something first.
        let json: &str = answer.output.find('{').map_or("", |start| &answer.output[start..]);
        serde_json::from_str(json).map_err(|_| {
            let why = format!("`ctl {command}` on {host} has failed: {} {}", answer.complaint(), json.trim());
            Failure(Exit::Internal, why)
        })
    }

    fn ctl(&self, host: &str, words: &str) -> Result<Answer, Failure> {
        self.host(host).ctl(words, &self.operator)
    }

    fn host(&self, name: &str) -> Host {
        Host { name: name.to_owned(), program: self.program.clone(), planned_http: self.plan.http_of(name) }
    }

    fn await_that<T>(&self, attempt: impl FnMut() -> Result<T, Obstacle>) -> Result<T, Failure> {
        await_within(Duration::from_secs(self.command.wait), attempt)
    }

    fn with_rest(&self, Failure(exit, why): Failure) -> Failure {
        let lacking: Vec<&str> = self.due.keys().map(String::as_str).collect();
        let rest: String = match lacking[..] {
            [] => "All hosts have their bundles, but the cluster is not well yet".to_owned(),
            _ => format!("The rollout is incomplete, and has not updated {}", lacking.join(", ")),
        };
        Failure(exit, format!("{why}\n{rest}. You can repeat this command"))
    }
}
