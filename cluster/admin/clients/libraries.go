package clients

import (
	"fmt"
	"slices"
	"strings"
)

// BearsMetrics reports whether a library is known to push metrics without harm to its application.
// Others are never asked, since no metric is worth an outage. name and version are those of the
// client's ApiVersions request.
func BearsMetrics(name, version string) bool {
	// Some bindings have a version of their own, as in 1.4.0-librdkafka-2.11.0.
	if _, wrapped, ok := strings.Cut(version, "rdkafka-"); ok {
		name = "librdkafka"
		version = wrapped
	}
	switch name {
	case "librdkafka", "confluent-kafka-go", "confluent-kafka-dotnet":
		// Earlier versions read past the end of each requested name, and so find no metric. Then
		// 2.5.0 aborts its process, and the others push null.
		return isAtLeast(version, 2, 10, 1)
	case "apache-kafka-java":
		// In 3.7 and 3.8, a close can wait 30 s for the last push. Confluent calls 3.9 "7.9.0-ccs".
		if strings.HasSuffix(version, "-ccs") || strings.HasSuffix(version, "-ce") {
			return isAtLeast(version, 7, 9, 0)
		}
		return isAtLeast(version, 3, 9, 0)
	case "kgo":
		// This is the oldest franz-go that was tested.
		return isAtLeast(version, 1, 22, 0)
	}
	return false
}

// isAtLeast reports whether a version begins with three numbers that are not below the given ones.
func isAtLeast(version string, major, minor, patch int) bool {
	var n [3]int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &n[0], &n[1], &n[2])
	return err == nil && slices.Compare(n[:], []int{major, minor, patch}) >= 0
}
