package clients

import (
	"strings"
	"testing"
)

func TestOnlyKnownLibrariesBearMetrics(t *testing.T) {
	for software, want := range map[string]bool{
		"librdkafka 2.5.0":                                   false,
		"librdkafka 2.10.0":                                  false,
		"librdkafka 2.10.1":                                  true,
		"librdkafka v3.0.0-RC1":                              true,
		"confluent-kafka-go 2.8.0":                           false,
		"confluent-kafka-dotnet 2.11.0":                      true,
		"confluent-kafka-python 2.12.0-rdkafka-2.5.0":        false,
		"confluent-kafka-javascript 1.4.0-librdkafka-2.11.0": true,
		"apache-kafka-java 3.8.1":                            false,
		"apache-kafka-java 3.9.0":                            true,
		"apache-kafka-java 7.7.1-ccs":                        false,
		"apache-kafka-java 8.0.0-ce":                         true,
		"apache-kafka-java unknown":                          false,
		"kgo v1.22.2":                                        true,
		"other 9.0.0":                                        false,
		"":                                                   false,
	} {
		name, version, _ := strings.Cut(software, " ")
		if got := BearsMetrics(name, version); got != want {
			t.Errorf("%q bears metrics: got %t, want %t", software, got, want)
		}
	}
}
