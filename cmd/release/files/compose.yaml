# A cluster of three nodes on one machine. In the folder that 'go run ./cmd/release' has filled:
#
#   head -c 32 /dev/urandom | base64 > secret      the nodes know each other by it
#   chmod 400 secret && sudo chown 65532 secret    the user in the containers
#   docker compose up --detach --wait
#   kraftgo topic list -b localhost:19092,localhost:29092,localhost:39092
#
# Containers in this network connect to kraftgo-1:9092, and to the schema registry at http://kraftgo-1:9681,
# which this machine reaches at http://localhost:19681. Clients need no login, so the ports are open to
# this machine alone.
name: kraftgo

x-node: &node
  image: kraftgo
  build: {context: ., dockerfile: Containerfile}
  # Also after a reboot, before which the nodes end with success.
  restart: unless-stopped
  stop_grace_period: 60s
  secrets: [kraftgo]
  ulimits: {nofile: 1048576}

x-environment: &environment
  KRAFTGO_CLUSTER_SECRET_FILE: /run/secrets/kraftgo
  KRAFTGO_CLUSTER_SEEDS: kraftgo-1:9094,kraftgo-2:9094,kraftgo-3:9094
  KRAFTGO_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
  KRAFTGO_DEFAULT_REPLICATION_FACTOR: "3"
  KRAFTGO_MIN_INSYNC_REPLICAS: "2"
  KRAFTGO_REGISTRY_LISTENER: ":9681"
  KRAFTGO_CONSOLE_REMOTE_ANONYMOUS_ENABLE: "true" # also for the schema registry

services:
  kraftgo-1:
    <<: *node
    hostname: kraftgo-1
    command: [run, --expect, "3"]
    environment:
      <<: *environment
      KRAFTGO_LISTENERS: INSIDE://:9092,OUTSIDE://:19092
      KRAFTGO_ADVERTISED_LISTENERS: INSIDE://kraftgo-1:9092,OUTSIDE://localhost:19092
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:19681:9681"]
    volumes: ["kraftgo-1:/data"]
  kraftgo-2:
    <<: *node
    hostname: kraftgo-2
    command: [run, --expect, "3"]
    environment:
      <<: *environment
      KRAFTGO_LISTENERS: INSIDE://:9092,OUTSIDE://:29092
      KRAFTGO_ADVERTISED_LISTENERS: INSIDE://kraftgo-2:9092,OUTSIDE://localhost:29092
    ports: ["127.0.0.1:29092:29092", "127.0.0.1:29681:9681"]
    volumes: ["kraftgo-2:/data"]
  kraftgo-3:
    <<: *node
    hostname: kraftgo-3
    command: [run, --expect, "3"]
    environment:
      <<: *environment
      KRAFTGO_LISTENERS: INSIDE://:9092,OUTSIDE://:39092
      KRAFTGO_ADVERTISED_LISTENERS: INSIDE://kraftgo-3:9092,OUTSIDE://localhost:39092
    ports: ["127.0.0.1:39092:39092", "127.0.0.1:39681:9681"]
    volumes: ["kraftgo-3:/data"]

secrets:
  kraftgo: {file: ./secret}

volumes:
  kraftgo-1:
  kraftgo-2:
  kraftgo-3:
