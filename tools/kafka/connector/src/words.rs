//! What went wrong, in an operator's words.

use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};

/// A sentence that says what happened. Nothing here acts on the kind of an error: a task begins again after any.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Failure(pub(crate) String);

macro_rules! says_it_itself {
    ($($error:ty),*) => {$(
        impl From<$error> for Failure {
            fn from(error: $error) -> Failure {
                Failure(error.to_string())
            }
        }
    )*};
}

says_it_itself!(String, &str, std::io::Error, assize_setup::config::ConfigError);
says_it_itself!(assize_client::ClientError, assize_client::SourceError, assize_wire::event::EventError);

impl From<KafkaError> for Failure {
    fn from(error: KafkaError) -> Failure {
        match error {
            KafkaError::ClientCreation(why) => {
                format!("the files of `kafka.tls`, or the settings of `kafka.library`, cannot be used: {why}")
                    .into()
            }
            // Its code says nothing here.
            KafkaError::Transaction(error) if matches!(error.code(), Code::Unknown | Code::State) => {
                format!("the transaction fails: {}", error.string()).into()
            }
            error => error.rdkafka_error_code().map_or_else(|| error.to_string().into(), Failure::from),
        }
    }
}

impl From<Code> for Failure {
    fn from(code: Code) -> Failure {
        Failure::from(match code {
            Code::UnknownTopicOrPartition | Code::UnknownTopic | Code::UnknownPartition => {
                "there is no such topic: create it"
            }
            Code::TopicAuthorizationFailed => {
                "not allowed: this user needs Read on each topic, and Write on all but the inputs"
            }
            Code::GroupAuthorizationFailed => "not allowed: this user needs Read on the group",
            Code::TransactionalIdAuthorizationFailed => {
                "not allowed: this user needs Write on the transactional ids that begin with the name of `positions`"
            }
            Code::NotEnoughReplicas | Code::NotEnoughReplicasAfterAppend => {
                "too few in-sync replicas: bring a broker back"
            }
            Code::Fenced | Code::ProducerFenced | Code::InvalidProducerEpoch => {
                "another writer has taken over"
            }
            Code::MessageSizeTooLarge | Code::MessageBatchTooLarge => {
                "a batch of records is larger than the topic allows: raise its max.message.bytes"
            }
            Code::BadCompression => {
                "its batch cannot be unpacked: it is damaged, or has over 100 MB. For the latter, raise \
                 \"receive.message.max.bytes\" in [kafka.library]"
            }
            Code::Authentication => "the login of `kafka.sasl` fails",
            Code::PurgeQueue | Code::PurgeInflight => "Kafka has ended the transaction; it is begun again",
            Code::AutoOffsetReset | Code::OffsetOutOfRange => "the next record is no longer in the topic",
            Code::OperationTimedOut
            | Code::MessageTimedOut
            | Code::RequestTimedOut
            | Code::BrokerTransportFailure
            | Code::AllBrokersDown => "the brokers do not answer; `assize kafka check` says more",
            other => return format!("Kafka answers {other}").into(),
        })
    }
}

/// Why a connection failed. The library has one code for most causes, and tells them apart only in its text.
pub(crate) fn of_connection(text: &str) -> Option<String> {
    if let Some((_, offered)) = text.split_once("supported mechanisms: ") {
        let offered = offered.split(" (").next().unwrap_or_default();
        return Some(format!("it offers the SASL mechanisms [{offered}]: name one of them in `kafka.sasl`"));
    }
    let causes = [
        (
            "certificate verify failed",
            "its certificate is expired, or of another name or authority: check `brokers` and `tls.ca_file`",
        ),
        ("SASL authentication error", "it refuses the user or the password of `kafka.sasl`"),
        ("Failed to resolve", "it is unreachable: the name has no address"),
        ("Connection refused", "it is unreachable: nothing listens there"),
        ("SSL handshake failed", "TLS fails: this port has none, or it wants `tls.certificate_file`"),
        ("timed out", "it is unreachable: no answer in time"),
        ("Disconnected", "it closes the connection: does it expect `tls` or `sasl` in [kafka]?"),
        ("Invalid response size", "it expects TLS: add `tls` to [kafka]"),
    ];
    causes.iter().find(|(sign, _)| text.contains(sign)).map(|(_, words)| (*words).to_owned())
}
