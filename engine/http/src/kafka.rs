//! `POST /v1/kafka`: what `assize-kafka` reports, for the status and the metrics.

use std::time::Instant;

use assize_api::{KafkaStatus, KafkaTask};
use assize_gate::{Entry, Happened, Port};
use assize_metrics::{Extra, Kind};
use axum::Json;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Problem;
use crate::guard::Acting;
use crate::whole::{Named, Whole, read};

/// What a replica knows of Kafka.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaNews {
    /// Kafka has all outcomes through this stream time (K22).
    pub written_ns: u64,
    tasks: Vec<KafkaTask>,
    reported: Instant,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Report {
    /// From the program beside this replica.
    tasks: Option<Vec<KafkaTask>>,
    /// From the writer, wherever it runs.
    written_ns: Option<u64>,
}

impl Named for Report {
    const NAME: &'static str = "a report of assize-kafka";
}

pub(crate) async fn report(
    Acting(faces, caller): Acting,
    body: Result<Json<Whole<Report>>, JsonRejection>,
) -> Result<Json<Value>, Problem> {
    let Report { tasks, written_ns } = read(body)?;
    let what =
        if written_ns.is_some() { "POST /v1/kafka, which releases outcomes" } else { "POST /v1/kafka" };
    faces.gate.note_now_and_then(Entry::of(Happened::Command, Port::Http, &caller, what.to_owned()));
    let mut news = faces.bulletin.news();
    let news = news.kafka.as_mut().ok_or_else(|| {
        Problem::malformed("this replica was started without [kafka]: restart it".to_owned())
    })?;
    news.written_ns = written_ns.unwrap_or(news.written_ns);
    if let Some(tasks) = tasks {
        (news.tasks, news.reported) = (tasks, Instant::now());
    }
    Ok(Json(json!({})))
}

impl KafkaNews {
    pub(crate) fn new() -> KafkaNews {
        KafkaNews { written_ns: 0, tasks: Vec::new(), reported: Instant::now() }
    }

    /// The tasks of a silent program have gone to another one.
    fn tasks(&self) -> Option<&[KafkaTask]> {
        (self.reported.elapsed().as_secs() < SILENT_AFTER_S).then_some(&self.tasks)
    }

    pub(crate) fn status(&self) -> KafkaStatus {
        KafkaStatus { silent: self.tasks().is_none(), tasks: self.tasks().unwrap_or_default().to_vec() }
    }

    pub(crate) fn metrics(&self) -> Vec<Extra> {
        let tasks = || self.tasks().into_iter().flatten();
        let by_task = |name, kind, help, value: fn(&KafkaTask) -> u64| Extra {
            name,
            kind,
            help,
            samples: tasks().map(|task| (vec![("task", task.name.clone())], value(task))).collect(),
        };
        let errors = tasks().filter_map(|task| {
            Some((vec![("task", task.name.clone()), ("error", task.last_error.clone()?)], 1))
        });
        let up = vec![(Vec::new(), self.tasks().is_some().into())];
        vec![
            Extra {
                name: "assize_kafka_up",
                kind: Kind::Gauge,
                help: "Whether assize-kafka reports",
                samples: up,
            },
            by_task(
                "assize_kafka_records_total",
                Kind::Counter,
                "Records taken, or outcomes written",
                |task| task.records,
            ),
            by_task(
                "assize_kafka_bad_total",
                Kind::Counter,
                "Bad records, or gaps in what was written",
                |task| task.bad,
            ),
            by_task(
                "assize_kafka_lag",
                Kind::Gauge,
                "Records not taken yet, or slots not written yet",
                |task| task.lag,
            ),
            by_task("assize_kafka_stopped", Kind::Gauge, "Whether an error holds the task up", |task| {
                task.stopped.into()
            }),
            Extra {
                name: "assize_kafka_last_error",
                kind: Kind::Gauge,
                help: "The task's last error",
                samples: errors.collect(),
            },
        ]
    }
}

const SILENT_AFTER_S: u64 = 10;
