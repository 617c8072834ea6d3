//! Kafka's clients, with the settings that exactly-once depends on. None of these can be configured.

use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use assize_setup::config::Kafka;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, ResourceSpecifier, TopicReplication};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::message::{BorrowedMessage, DeliveryResult};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message};

use crate::words::{Failure, of_connection};

pub(crate) type Consumer = BaseConsumer<Noted>;
pub(crate) type Producer = BaseProducer<Noted>;

/// How to reach the brokers.
#[derive(Clone)]
pub(crate) struct Brokers(ClientConfig);

/// What a client reports by the way.
#[derive(Default)]
pub(crate) struct Noted {
    connection: Mutex<Option<String>>,
    undelivered: Mutex<Option<Failure>>,
}

impl Brokers {
    pub(crate) fn new(kafka: &Kafka) -> Result<Brokers, Failure> {
        let mut config = ClientConfig::new();
        let brokers: Vec<String> = kafka.brokers.iter().map(ToString::to_string).collect();
        let (sasl, tls) =
            (kafka.sasl.as_ref().map_or("", |_| "sasl_"), kafka.tls.as_ref().map_or("plaintext", |_| "ssl"));
        config.set("bootstrap.servers", brokers.join(",")).set("security.protocol", format!("{sasl}{tls}"));
        config
            .set("client.id", "assize-kafka")
            .set("allow.auto.create.topics", "false")
            .set("enable.metrics.push", "false");
        config.set("reconnect.backoff.max.ms", "1000").set("topic.metadata.refresh.interval.ms", "10000");
        config.set_log_level(RDKafkaLogLevel::Info);
        if let Some(tls) = &kafka.tls {
            for (key, file) in
                [("ca", &tls.ca_file), ("certificate", &tls.certificate_file), ("key", &tls.key_file)]
            {
                let Some(file) = file else { continue };
                std::fs::File::open(file)
                    .map_err(|error| format!("kafka.tls: {}: {}", file.display(), error.kind()))?;
                config.set(format!("ssl.{key}.location"), file.to_string_lossy());
            }
        }
        if let Some(sasl) = &kafka.sasl {
            let password = std::fs::read_to_string(&sasl.password_file);
            let password = password
                .map_err(|error| format!("kafka.sasl: {}: {}", sasl.password_file.display(), error.kind()))?;
            config.set("sasl.mechanism", &sasl.mechanism).set("sasl.username", &sasl.user);
            config
                .set("sasl.password", password.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']));
        }
        Ok(Brokers(config))
    }

    /// A consumer that sees committed records only, and never picks an offset by itself (K10).
    pub(crate) fn consumer(&self, group: &str, more: &[(&str, &str)]) -> Result<Consumer, Failure> {
        let mut config = self.0.clone();
        config.set("group.id", group).set("enable.auto.commit", "false").set("check.crcs", "true");
        config.set("isolation.level", "read_committed").set("auto.offset.reset", "error");
        // K14: the library stops fetching while this much waits.
        config
            .set("queued.max.messages.kbytes", "4096")
            .set("fetch.queue.backoff.ms", "10")
            .set("fetch.wait.max.ms", "100");
        config.extend(more.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        Ok(config.create_with_context(Noted::default())?)
    }

    /// A producer. With a transactional id it has fenced its predecessor, and ended that one's transaction (K17).
    pub(crate) fn producer(&self, transactional_id: Option<&str>) -> Result<Producer, Failure> {
        let mut config = self.0.clone();
        config.set("enable.idempotence", "true").set("compression.type", "lz4").set("linger.ms", "2");
        // A broker refuses a transaction for a moment after each commit.
        config
            .set("retry.backoff.ms", "5")
            .set("message.timeout.ms", "20000")
            .set("queue.buffering.max.messages", "0");
        let Some(id) = transactional_id else { return Ok(config.create_with_context(Noted::default())?) };
        config.set("transactional.id", id).set("transaction.timeout.ms", "30000");
        let producer: Producer = config.create_with_context(Noted::default())?;
        producer.init_transactions(PATIENCE)?;
        Ok(producer)
    }

    /// Makes the topic for positions. Small segments let Kafka compact it soon.
    pub(crate) fn create_positions(&self, topic: &str) -> Result<(), Failure> {
        let admin: AdminClient<Noted> = self.0.create_with_context(Noted::default())?;
        let copies = admin.inner().fetch_metadata(Some(topic), PATIENCE)?.brokers().len().min(3) as i32;
        let new = NewTopic::new(topic, 1, TopicReplication::Fixed(copies)).set("cleanup.policy", "compact");
        let new = new
            .set("segment.bytes", "16777216")
            .set("min.insync.replicas", if copies == 3 { "2" } else { "1" });
        match wait_for(admin.create_topics([&new], &AdminOptions::new().request_timeout(Some(PATIENCE))))?
            .pop()
        {
            Some(Err((_, code))) if code != Code::TopicAlreadyExists => Err(format!(
                "cannot create the topic {topic}: create it with one partition and cleanup.policy=compact"
            )
            .into()),
            _ => Ok(()),
        }
    }

    /// Settings of a topic, where this user may see them.
    pub(crate) fn settings<const N: usize>(&self, topic: &str, keys: [&str; N]) -> Option<[String; N]> {
        let admin: AdminClient<Noted> = self.0.create_with_context(Noted::default()).ok()?;
        let options = AdminOptions::new().request_timeout(Some(PATIENCE));
        let found = wait_for(admin.describe_configs([&ResourceSpecifier::Topic(topic)], &options))
            .ok()?
            .pop()?
            .ok()?;
        keys.iter().map(|key| found.get(key)?.value.clone()).collect::<Option<Vec<_>>>()?.try_into().ok()
    }
}

/// For each partition of a topic, its in-sync replicas.
pub(crate) fn partitions(consumer: &Consumer, topic: &str) -> Result<Vec<usize>, Failure> {
    let metadata = consumer.fetch_metadata(Some(topic), PATIENCE)?;
    let found = metadata.topics().first().ok_or(Code::UnknownTopic)?;
    match found.error() {
        Some(code) => Err(Code::from(code).into()),
        None if found.partitions().is_empty() => Err(Code::UnknownTopic.into()),
        None => Ok(found.partitions().iter().map(|partition| partition.isr().len()).collect()),
    }
}

/// The next record, if one comes in time. The library mends a lost connection by itself.
pub(crate) fn next(consumer: &Consumer, wait: Duration) -> Result<Option<BorrowedMessage<'_>>, KafkaError> {
    match consumer.poll(wait) {
        Some(Err(error))
            if matches!(error.rdkafka_error_code(), Some(Code::BrokerTransportFailure | Code::Resolve)) =>
        {
            Ok(None)
        }
        polled => polled.transpose(),
    }
}

pub(crate) fn send(producer: &Producer, record: BaseRecord<'_, [u8], [u8]>) -> Result<(), Failure> {
    producer
        .send(record)
        .map_err(|(error, record)| format!("{}: {}", record.topic, Failure::from(error)).into())
}

/// Waits until the brokers have acknowledged all that was sent.
pub(crate) fn deliver(producer: &Producer) -> Result<(), Failure> {
    let began = Instant::now();
    while producer.in_flight_count() > 0 {
        if began.elapsed() > 3 * PATIENCE {
            return Err(Code::MessageTimedOut.into());
        }
        producer.poll(Duration::from_millis(1));
    }
    producer.context().undelivered.lock().unwrap_or_else(PoisonError::into_inner).take().map_or(Ok(()), Err)
}

impl Noted {
    /// Why a connection failed first.
    pub(crate) fn connection(&self) -> Option<String> {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note(&self, text: &str) {
        let mut first = self.connection.lock().unwrap_or_else(PoisonError::into_inner);
        *first = first.take().or_else(|| of_connection(text));
    }
}

impl ClientContext for Noted {
    fn log(&self, _: RDKafkaLogLevel, _: &str, text: &str) {
        self.note(text);
    }

    fn error(&self, _: KafkaError, text: &str) {
        self.note(text);
    }
}

impl ConsumerContext for Noted {}

impl ProducerContext for Noted {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        if let Err((error, record)) = result {
            let mut first = self.undelivered.lock().unwrap_or_else(PoisonError::into_inner);
            first.get_or_insert_with(|| {
                format!("{}: {}", record.topic(), Failure::from(error.clone())).into()
            });
        }
    }
}

/// The library's own thread completes these futures, so they need no runtime.
fn wait_for<T>(future: impl Future<Output = T>) -> T {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (mut future, waker) = (std::pin::pin!(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(done) => return done,
            Poll::Pending => thread::park(),
        }
    }
}

/// How long one request to the brokers may take.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
