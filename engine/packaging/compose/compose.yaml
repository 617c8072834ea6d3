# Three replicas on one host, to try the engine with. They share its disk and its power: what they survive is a killed
# process, not a lost machine. engine/docs/operating/containers.md says how to begin.
name: assize

x-program: &program
  image: assize
  # The service `setup` builds it.
  pull_policy: never
  environment:
    # Docker passes its client's proxy on to every container.
    no_proxy: &direct replica-0,replica-1,replica-2
    NO_PROXY: *direct
  restart: unless-stopped
  depends_on:
    setup: { condition: service_completed_successfully }

x-replica: &replica
  <<: *program
  command: [serve, --hold, --config, /var/lib/assize-shared/replica.toml]
  # Docker's own profile forbids io_uring.
  security_opt: ["seccomp=../chart/seccomp.json", no-new-privileges]
  cap_drop: [ALL]
  healthcheck:
    test: [CMD, assizectl, ready]
    interval: 2s
    start_period: 60s
  stop_grace_period: 60s

x-connector: &connector
  <<: *program
  profiles: [kafka]
  volumes: ["shared:/var/lib/assize-shared:ro"]

services:
  # Draws the secret once, and puts the configuration beside it.
  setup:
    image: assize
    pull_policy: never
    build:
      context: ../../..
      dockerfile: engine/packaging/Dockerfile
    working_dir: /var/lib/assize-shared
    entrypoint: [sh, -ec]
    command:
      - |
        test -e secret || assize secret secret
        cat /etc/assize/replica.toml > next
        # The broker's name exists only with the profile `kafka`.
        if getent hosts kafka. > /dev/null; then cat /etc/assize/kafka.toml >> next; fi
        for id in 0 1 2; do
          sed "s/^replica = .*/replica = $$id/; s/0[.]0[.]0[.]0/replica-$$id/" next > "connector-$$id.toml"
        done
        mv next replica.toml
    volumes:
      - shared:/var/lib/assize-shared
      - ./replica.toml:/etc/assize/replica.toml:ro
      - ./kafka.toml:/etc/assize/kafka.toml:ro
    depends_on:
      kafka: { condition: service_healthy, required: false }
  replica-0:
    <<: *replica
    hostname: replica-0
    volumes: ["data-0:/var/lib/assize", "shared:/var/lib/assize-shared:ro"]
    ports: ["127.0.0.1:7600:7600"]
  replica-1:
    <<: *replica
    hostname: replica-1
    volumes: ["data-1:/var/lib/assize", "shared:/var/lib/assize-shared:ro"]
    ports: ["127.0.0.1:7601:7600"]
  replica-2:
    <<: *replica
    hostname: replica-2
    volumes: ["data-2:/var/lib/assize", "shared:/var/lib/assize-shared:ro"]
    ports: ["127.0.0.1:7602:7600"]
  connector-0:
    <<: *connector
    command: [kafka, serve, --config, /var/lib/assize-shared/connector-0.toml]
  connector-1:
    <<: *connector
    command: [kafka, serve, --config, /var/lib/assize-shared/connector-1.toml]
  connector-2:
    <<: *connector
    command: [kafka, serve, --config, /var/lib/assize-shared/connector-2.toml]
  kafka:
    profiles: [kafka]
    image: &kafka apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_LOG_DIRS: /var/lib/kafka/data
    # The replicas remember what they have read, so the topics must live as long as they do.
    volumes: ["kafka:/var/lib/kafka/data"]
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/localhost/9092"]
      interval: 2s
      retries: 60
  shop:
    profiles: [kafka]
    image: *kafka
    entrypoint: [bash, /shop/shop.sh]
    volumes: ["./shop.sh:/shop/shop.sh:ro", "./orders.jsonl:/shop/orders.jsonl:ro"]
    depends_on:
      kafka: { condition: service_healthy }

volumes:
  shared:
  kafka:
  data-0:
  data-1:
  data-2:
