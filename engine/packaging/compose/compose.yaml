# Three replicas on one host, to try the engine with. They share its disk and its power: what they survive is a killed
# process, not a lost machine. engine/docs/operating/install.md says how to begin.
name: assize

x-replica: &replica
  image: assize
  build:
    context: ../../..
    dockerfile: engine/packaging/Dockerfile
  entrypoint: [/etc/assize/start.sh]
  command: []
  environment:
    ASSIZE_CLUSTER: ${ASSIZE_CLUSTER:?write .env first, see docs/operating/install.md}
    ASSIZE_ROUTING_SEED: ${ASSIZE_ROUTING_SEED:?write .env first, see docs/operating/install.md}
    ASSIZE_BODY_SEED: ${ASSIZE_BODY_SEED:?write .env first, see docs/operating/install.md}
    ASSIZE_SECRET: ${ASSIZE_SECRET:?write .env first, see docs/operating/install.md}
    # Docker passes its client's proxy on to every container.
    no_proxy: &direct replica-0,replica-1,replica-2
    NO_PROXY: *direct
  # Docker's own profile forbids io_uring; docs/operating/install.md has one that allows it and nothing else.
  security_opt: ["seccomp=unconfined"]
  # start.sh stays up after the exit codes that wait for a person.
  restart: unless-stopped
  healthcheck:
    # The image has no curl.
    test: [CMD, bash, -c, 'exec 3<> /dev/tcp/127.0.0.1/7600 && printf "GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n" >&3 && grep -qx ready <&3']
    interval: 2s
    start_period: 60s
  stop_grace_period: 60s
  depends_on:
    kafka: { condition: service_healthy, required: false }

services:
  replica-0:
    <<: *replica
    hostname: replica-0
    volumes:
      - data-0:/var/lib/assize
      - ./start.sh:/etc/assize/start.sh:ro
      - ./replica-0.toml:/etc/assize/replica.toml:ro
      - ./kafka.toml:/etc/assize/kafka.toml:ro
    ports: ["127.0.0.1:7600:7600"]
  replica-1:
    <<: *replica
    hostname: replica-1
    volumes:
      - data-1:/var/lib/assize
      - ./start.sh:/etc/assize/start.sh:ro
      - ./replica-1.toml:/etc/assize/replica.toml:ro
      - ./kafka.toml:/etc/assize/kafka.toml:ro
    ports: ["127.0.0.1:7601:7600"]
  replica-2:
    <<: *replica
    hostname: replica-2
    volumes:
      - data-2:/var/lib/assize
      - ./start.sh:/etc/assize/start.sh:ro
      - ./replica-2.toml:/etc/assize/replica.toml:ro
      - ./kafka.toml:/etc/assize/kafka.toml:ro
    ports: ["127.0.0.1:7602:7600"]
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
  kafka:
  data-0:
  data-1:
  data-2:
