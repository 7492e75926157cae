# Three nodes for bitnami/kafka, with logins. Clients on this machine connect to localhost:19092.
x-environment: &environment
  KAFKA_KRAFT_CLUSTER_ID: threebitnaminodes12345
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093
  KAFKA_CFG_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,CLIENT://:9095
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_CONTROLLER_USER: controller
  KAFKA_CONTROLLER_PASSWORD: between-the-controllers
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
  KAFKA_INTER_BROKER_USER: broker
  KAFKA_INTER_BROKER_PASSWORD: between-the-brokers
  KAFKA_CLIENT_LISTENER_NAME: CLIENT
  KAFKA_CLIENT_USERS: billing,shop
  KAFKA_CLIENT_PASSWORDS: for-the-billing,for-the-shop
services:
  kafka-0:
    image: bitnami/kafka:3.9
    ports: ["19092:9095"]
    volumes: ["data-0:/bitnami/kafka"]
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka-0:9092,CLIENT://localhost:19092
  kafka-1:
    image: bitnami/kafka:3.9
    ports: ["29092:9095"]
    volumes: ["data-1:/bitnami/kafka"]
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka-1:9092,CLIENT://localhost:29092
  kafka-2:
    image: bitnami/kafka:3.9
    ports: ["39092:9095"]
    volumes: ["data-2:/bitnami/kafka"]
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka-2:9092,CLIENT://localhost:39092
volumes:
  data-0:
  data-1:
  data-2:
