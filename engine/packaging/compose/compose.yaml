# Three replicas on one host, to try the engine with. They share its disk and its power: what they survive is a killed
# process, not a lost machine. engine/packaging/README.md says how to begin.
name: assize

x-replica: &replica
  image: assize
  build:
    context: ../../..
    dockerfile: engine/packaging/Dockerfile
  entrypoint: [/etc/assize/start.sh]
  command: []
  environment:
    ASSIZE_CLUSTER: ${ASSIZE_CLUSTER:?write .env first, see README.md}
    ASSIZE_ROUTING_SEED: ${ASSIZE_ROUTING_SEED:?write .env first, see README.md}
    ASSIZE_BODY_SEED: ${ASSIZE_BODY_SEED:?write .env first, see README.md}
    ASSIZE_SECRET: ${ASSIZE_SECRET:?write .env first, see README.md}
  # Docker's own profile forbids io_uring; README.md has one that allows it and nothing else.
  security_opt: ["seccomp=unconfined"]
  ulimits:
    memlock: -1
    nofile: 65536
  # start.sh restarts the replica, except after the exit codes that wait for a person.
  restart: "no"
  stop_grace_period: 60s

services:
  replica-0:
    <<: *replica
    hostname: replica-0
    volumes: ["data-0:/var/lib/assize", "./start.sh:/etc/assize/start.sh:ro", "./replica-0.toml:/etc/assize/replica.toml:ro"]
    ports: ["127.0.0.1:7600:7600"]
  replica-1:
    <<: *replica
    hostname: replica-1
    volumes: ["data-1:/var/lib/assize", "./start.sh:/etc/assize/start.sh:ro", "./replica-1.toml:/etc/assize/replica.toml:ro"]
    ports: ["127.0.0.1:7601:7600"]
  replica-2:
    <<: *replica
    hostname: replica-2
    volumes: ["data-2:/var/lib/assize", "./start.sh:/etc/assize/start.sh:ro", "./replica-2.toml:/etc/assize/replica.toml:ro"]
    ports: ["127.0.0.1:7602:7600"]

volumes:
  data-0:
  data-1:
  data-2:
