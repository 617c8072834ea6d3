//! Kafka's clients, with the settings that exactly-once depends on. None of these can be configured.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, UNIX_EPOCH};

use assize_setup::config::{Kafka, KafkaSasl};
use rdkafka::client::{Client, OAuthToken};
use rdkafka::config::{FromClientConfigAndContext, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::message::DeliveryResult;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message};

use crate::native;
use crate::words::{Failure, of_connection};

pub(crate) type Consumer = BaseConsumer<Noted>;
pub(crate) type Producer = BaseProducer<Noted>;

/// How to reach the brokers.
pub(crate) struct Brokers {
    common: ClientConfig,
    /// `[kafka.library]`.
    given: BTreeMap<String, String>,
    bearer: Option<KafkaSasl>,
}

/// What a client reports by the way.
#[derive(Default)]
pub(crate) struct Noted {
    bearer: Option<KafkaSasl>,
    connection: Mutex<Option<String>>,
    undelivered: Mutex<Option<(String, Code)>>,
    too_large: AtomicBool,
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
        let bearer = kafka.sasl.clone().filter(|sasl| sasl.mechanism == "OAUTHBEARER");
        if let Some(sasl) = &kafka.sasl {
            let password = secret(sasl)?;
            config.set("sasl.mechanism", &sasl.mechanism);
            if bearer.is_none() {
                config.set("sasl.username", &sasl.user).set("sasl.password", password);
            }
        }
        let given: BTreeMap<String, String> =
            kafka.library.iter().map(|(key, value)| (key.clone(), value.to_string())).collect();
        for (key, value) in &given {
            if FIXED.contains(&key.strip_prefix("topic.").unwrap_or(key)) {
                return Err(
                    format!("kafka.library: {key} cannot be set, since exactly-once depends on it").into()
                );
            }
            if let Err(KafkaError::ClientConfig(_, why, ..)) =
                ClientConfig::new().set(key, value).create_native_config()
            {
                return Err(format!("kafka.library: {key}: {why}").into());
            }
        }
        Ok(Brokers { common: config, given, bearer })
    }

    /// A client with these settings, unless `[kafka.library]` has others. It must still log in.
    pub(crate) fn create<T: FromClientConfigAndContext<Noted>>(
        &self,
        settings: &[(&str, &str)],
    ) -> Result<T, Failure> {
        let mut config = self.common.clone();
        config.extend(settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        config.extend(self.given.clone());
        if config.get("debug") == Some("topic") {
            config.set_log_level(RDKafkaLogLevel::Debug);
        }
        Ok(config.create_with_context(Noted { bearer: self.bearer.clone(), ..Noted::default() })?)
    }

    /// A consumer that sees committed records only, and never picks an offset by itself (K10).
    pub(crate) fn consumer(&self, more: &[(&str, &str)]) -> Result<Consumer, Failure> {
        let consumer: Consumer = self.create(&[&CONSUMER, more].concat())?;
        consumer.context().log_in(consumer.client())?;
        Ok(consumer)
    }

    /// A producer whose batches have at most so many bytes. With a transactional id it has fenced its predecessor, and
    /// ended that one's transaction (K17).
    pub(crate) fn producer(
        &self,
        transactional_id: Option<&str>,
        batch_bytes: usize,
    ) -> Result<Producer, Failure> {
        let batch_bytes = batch_bytes.to_string();
        let mut settings = [&PRODUCER[..], &[("batch.size", batch_bytes.as_str())]].concat();
        settings.extend(
            transactional_id
                .iter()
                .flat_map(|id| [("transactional.id", *id), ("transaction.timeout.ms", "30000")]),
        );
        let producer: Producer = self.create(&settings)?;
        producer.context().log_in(producer.client())?;
        if transactional_id.is_some() {
            producer.init_transactions(PATIENCE)?;
        }
        Ok(producer)
    }
}

fn secret(sasl: &KafkaSasl) -> Result<String, Failure> {
    let text = std::fs::read_to_string(&sasl.password_file);
    let text =
        text.map_err(|error| format!("kafka.sasl: {}: {}", sasl.password_file.display(), error.kind()))?;
    Ok(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())
}

pub(crate) fn send(producer: &Producer, record: BaseRecord<'_, [u8], [u8]>) -> Result<(), Failure> {
    producer.send(record).map_err(|(error, record)| {
        cause(producer).unwrap_or_else(|| format!("{}: {}", record.topic, Failure::from(error)).into())
    })
}

/// Waits until the brokers have acknowledged all that was sent.
pub(crate) fn deliver(producer: &Producer) -> Result<(), Failure> {
    let began = Instant::now();
    // A failed record counts as under way until its report is polled.
    while !native::flush(producer.client(), Duration::from_millis(100)) {
        if let Some(cause) = cause(producer) {
            return Err(cause);
        }
        if began.elapsed() > 3 * PATIENCE {
            return Err(Code::MessageTimedOut.into());
        }
    }
    producer.poll(Duration::ZERO);
    producer.context().undelivered().map_or(Ok(()), Err)
}

/// Why a record was not delivered. After that the library only says that it is in an erroneous state.
fn cause(producer: &Producer) -> Option<Failure> {
    producer.poll(Duration::from_millis(5));
    producer.context().undelivered()
}

impl Noted {
    /// Why a connection failed first.
    pub(crate) fn connection(&self) -> Option<String> {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether a broker has refused a batch for its size.
    pub(crate) fn was_too_large(&self) -> bool {
        self.too_large.load(Ordering::Relaxed)
    }

    /// With OAUTHBEARER a client waits for a token before it connects.
    pub(crate) fn log_in(&self, client: &Client<Noted>) -> Result<(), Failure> {
        self.bearer.as_ref().map_or(Ok(()), |sasl| native::set_token(client, token(sasl)?))
    }

    fn undelivered(&self) -> Option<Failure> {
        let (topic, code) = self.undelivered.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        Some(format!("{topic}: {}", Failure::from(code)).into())
    }

    fn note(&self, text: &str) {
        let mut first = self.connection.lock().unwrap_or_else(PoisonError::into_inner);
        *first = first.take().or_else(|| of_connection(text));
    }
}

/// The library asks again before this lifetime ends, so it soon has what somebody has put into the file.
fn token(sasl: &KafkaSasl) -> Result<OAuthToken, Failure> {
    let lifetime_ms = (UNIX_EPOCH.elapsed().unwrap_or_default() + Duration::from_secs(60)).as_millis() as i64;
    Ok(OAuthToken { token: secret(sasl)?, principal_name: sasl.user.clone(), lifetime_ms })
}

impl ClientContext for Noted {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn log(&self, _: RDKafkaLogLevel, _: &str, text: &str) {
        self.note(text);
    }

    fn error(&self, _: KafkaError, text: &str) {
        self.note(text);
    }

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        Ok(token(self.bearer.as_ref().ok_or("kafka.sasl has no token")?).map_err(|failure| failure.0)?)
    }
}

impl ConsumerContext for Noted {}

impl ProducerContext for Noted {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let Err((error, record)) = result else { return };
        let code = error.rdkafka_error_code().unwrap_or(Code::Unknown);
        if matches!(code, Code::MessageSizeTooLarge | Code::MessageBatchTooLarge) {
            self.too_large.store(true, Ordering::Relaxed);
        }
        let mut first = self.undelivered.lock().unwrap_or_else(PoisonError::into_inner);
        // Records are purged because of another one, whose report may come later.
        if first.as_ref().is_none_or(|(_, code)| matches!(code, Code::PurgeQueue | Code::PurgeInflight)) {
            *first = Some((record.topic().to_owned(), code));
        }
    }
}

const CONSUMER: [(&str, &str); 8] = [
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    ("check.crcs", "true"),
    ("isolation.level", "read_committed"),
    ("auto.offset.reset", "error"),
    // K14: the library stops fetching while this much waits.
    ("queued.max.messages.kbytes", "4096"),
    ("fetch.queue.backoff.ms", "10"),
    ("fetch.wait.max.ms", "100"),
];

const PRODUCER: [(&str, &str); 7] = [
    ("enable.idempotence", "true"),
    ("compression.type", "lz4"),
    // `deliver` ends the linger.
    ("linger.ms", "20"),
    ("delivery.report.only.error", "true"),
    // A broker refuses a transaction for a moment after each commit.
    ("retry.backoff.ms", "2"),
    ("message.timeout.ms", "20000"),
    ("queue.buffering.max.messages", "0"),
];

/// What `[kafka.library]` cannot set, under each of its names.
const FIXED: [&str; 22] = [
    "acks",
    "allow.auto.create.topics",
    "auto.commit.enable",
    "auto.offset.reset",
    "batch.size",
    "bootstrap.servers",
    "check.crcs",
    "debug",
    "enable.auto.commit",
    "enable.idempotence",
    "enable.partition.eof",
    "group.id",
    "isolation.level",
    "log.queue",
    "log_level",
    "max.in.flight",
    "max.in.flight.requests.per.connection",
    "metadata.broker.list",
    "partition.assignment.strategy",
    "request.required.acks",
    "security.protocol",
    "transactional.id",
];

/// How long one request to the brokers may take.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
