#!/bin/bash
# Plays a shop: creates the topics, sends orders.jsonl, and prints each outcome until it is stopped.
set -euo pipefail
PATH=/opt/kafka/bin:$PATH
broker=(--bootstrap-server "${BROKER:-kafka:9092}")

for topic in orders orders-bad outcomes; do
    kafka-topics.sh "${broker[@]}" --create --if-not-exists --topic "$topic" --partitions 1
done
kafka-topics.sh "${broker[@]}" --create --if-not-exists --topic stock --partitions 1 --config cleanup.policy=compact
sed 's/^/in:  /' "$(dirname "$0")/orders.jsonl"
kafka-console-producer.sh "${broker[@]}" --topic orders < "$(dirname "$0")/orders.jsonl"
kafka-console-consumer.sh "${broker[@]}" --topic outcomes --from-beginning --isolation-level read_committed |
    while read -r outcome; do echo "out: $outcome"; done
