"""Gets a token from a provider, and prints for each topic whether it may write there.

Arguments: BOOTSTRAP AUTHORITY_FILE TOKEN_URL CLIENT SECRET TOPIC...
"""

import sys

from confluent_kafka import KafkaError, KafkaException, Message, Producer


def report(error: KafkaError | None, topic: str) -> None:
    if error is not None and error.code() != KafkaError.TOPIC_AUTHORIZATION_FAILED:
        raise KafkaException(error)
    print(topic, "allowed" if error is None else "denied")


def report_delivery(error: KafkaError | None, record: Message) -> None:
    report(error, str(record.topic()))


def main(bootstrap: str, authority: str, token_url: str, client: str, secret: str, *topics: str) -> None:
    producer = Producer({
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": authority,
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": token_url,
        "sasl.oauthbearer.client.id": client,
        "sasl.oauthbearer.client.secret": secret,
    })
    for topic in topics:
        try:
            producer.produce(topic, b"from librdkafka", on_delivery=report_delivery)
        except KafkaException as refusal:  # the topic's metadata was quicker than this call
            report(refusal.args[0], topic)
        producer.flush()


main(*sys.argv[1:])
