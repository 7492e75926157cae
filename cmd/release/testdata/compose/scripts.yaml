# Brokers that start and are checked through the scripts of the three images, and a set-up step.
services:
  apache:
    image: apache/kafka
    command:
      - sh
      - -ec
      - |
        echo export KAFKA_NODE_ID=7 >> /etc/kafka/docker/configureDefaults
        exec /__cacert_entrypoint.sh /etc/kafka/docker/run KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://apache:9092
    environment: {KAFKA_BROKER.RACK: dotted}
    healthcheck: {test: "nc -z localhost 9092 && /opt/kafka/bin/kafka-cluster.sh cluster-id -b apache:9092", interval: 1s, start_period: 2m}
  bitnami:
    image: bitnami/kafka
    user: root
    command: [bash, -c, "/opt/bitnami/scripts/kafka/run.sh & kafka-topics.sh --bootstrap-server bitnami:9092 --create --if-not-exists --topic early; wait"]
    environment:
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
      - KAFKA_KRAFT_CLUSTER_ID="quotedinalistofcompose"
    healthcheck: {test: "/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server bitnami:9092 --list | grep -x early", interval: 1s, start_period: 2m}
  confluent:
    image: confluentinc/cp-kafka
    volumes: ["data:/var/lib/kafka/data", "./login.properties:/home/appuser/login.properties"]
    command:
      - bash
      - -ec
      - |
        sed -i /ZOOKEEPER/d /etc/confluent/docker/configure
        user='SCRAM-SHA-512=[name=shop,password=for-the-shop]'
        echo "kafka-storage format -g -t $$(kafka-storage random-uuid) -c /etc/kafka/kafka.properties -S '$$user'" >> /etc/confluent/docker/ensure
        echo sasl.enabled.mechanisms=SCRAM-SHA-512 >> /etc/kafka/kafka.properties
        exec /etc/confluent/docker/run
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://confluent:9092
    healthcheck: {test: "kafka-broker-api-versions --bootstrap-server confluent:9092 --command-config login.properties", interval: 1s, start_period: 2m}
  set-up:
    image: confluentinc/cp-kafka
    volumes: ["./login.properties:/home/appuser/login.properties"]
    depends_on: {apache: {condition: service_healthy}, bitnami: {condition: service_healthy}, confluent: {condition: service_healthy}}
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        kafka-broker-api-versions --bootstrap-server apache:9092 | grep 'id: 7 rack: dotted'
        cub kafka-ready -b confluent:9092 -c login.properties 1 60
        echo order | kafka-console-producer --bootstrap-server confluent:9092 --producer.config login.properties --topic orders
        kafka-configs --bootstrap-server confluent:9092 --command-config login.properties --alter --user till --add-config 'SCRAM-SHA-512=[password=a,b=c]'
        kafka-console-consumer --bootstrap-server confluent:9092 --consumer.config login.properties --topic orders --group till --from-beginning \
          --consumer-property 'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="till" password="a,b=c";' \
          --max-messages 1 | grep -c order
        kafka-consumer-groups --bootstrap-server confluent:9092 --command-config login.properties --describe --group till | grep 'till  *orders'
        kraftgo consume orders --from start --until end -b confluent:9092 --command-config login.properties
volumes:
  data:
