apiVersion: v2
name: kraftgo
description: A broker cluster that speaks the Apache Kafka protocol and needs no operator
type: application
kubeVersion: ">=1.27.0-0"
