# Three nodes for apache/kafka, with logins from a JAAS file. Clients on this machine connect to localhost:19092.
x-environment: &environment
  CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: SASL_PLAINTEXT://:9094,CONTROLLER://:9093,SASL_PLAINTEXT_HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_PLAINTEXT_HOST:SASL_PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: SASL_PLAINTEXT
  KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
  KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
  KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
  KAFKA_LOG_DIRS: /var/lib/kafka/data
services:
  kafka-1:
    image: apache/kafka:4.1.0
    hostname: kafka-1
    ports: ["19092:9092"]
    volumes: ["data-1:/var/lib/kafka/data", "./jaas.conf:/etc/kafka/secrets/jaas.conf:ro"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://kafka-1:9094,SASL_PLAINTEXT_HOST://localhost:19092
  kafka-2:
    image: apache/kafka:4.1.0
    hostname: kafka-2
    ports: ["29092:9092"]
    volumes: ["data-2:/var/lib/kafka/data", "./jaas.conf:/etc/kafka/secrets/jaas.conf:ro"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://kafka-2:9094,SASL_PLAINTEXT_HOST://localhost:29092
  kafka-3:
    image: apache/kafka:4.1.0
    hostname: kafka-3
    ports: ["39092:9092"]
    volumes: ["data-3:/var/lib/kafka/data", "./jaas.conf:/etc/kafka/secrets/jaas.conf:ro"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://kafka-3:9094,SASL_PLAINTEXT_HOST://localhost:39092
volumes:
  data-1:
  data-2:
  data-3:
