# One node with its console and its schema registry. In the folder that 'go run ./cmd/release' has filled:
#
#   docker compose -f compose-single.yaml up --wait
#
#                     from this machine        from other services
#   broker            127.0.0.1:9092           kraftgo:19092
#   console           http://127.0.0.1:9644/
#   schema registry   http://127.0.0.1:9681    http://kraftgo:9681
#
# Nothing asks for authentication, so the ports are open to this machine alone.
name: kraftgo-single

services:
  kraftgo:
    image: kraftgo
    build: {context: ., dockerfile: Containerfile}
    hostname: kraftgo
    command: [run, --expect, "1"]
    environment:
      KRAFTGO_LISTENERS: OUTSIDE://:9092,INSIDE://:19092
      KRAFTGO_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:9092,INSIDE://kraftgo:19092
      KRAFTGO_LISTENER_SECURITY_PROTOCOL_MAP: OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT
      KRAFTGO_ADMIN_LISTENER: ":9644"
      KRAFTGO_REGISTRY_LISTENER: ":9681"
      KRAFTGO_CONSOLE_REMOTE_ANONYMOUS_ENABLE: "true" # to the container, its host is another machine
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644", "127.0.0.1:9681:9681"]
    volumes: ["data:/data"]
    healthcheck: {test: [CMD, /kraftgo, node, probe], interval: 2s, start_period: 1m}

volumes:
  data:
