package dashboards

// certificateAlerts are the alerts about the certificates of listeners.
var certificateAlerts = []Alert{
	{
		"KraftgoCertificateExpires", `(kraftgo_certificate_expiry_timestamp_seconds{JOB} - time()) / 86400 < 30`, "15m", "warning",
		"the certificate of listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | printf \"%.0f\" }} days left",
		"Replace the file of ssl.keystore.location; the broker reads it within seconds. 'kraftgo cluster health' names the certificate.",
	},
	{
		"KraftgoCertificateRefused", `kraftgo_certificate_replacement_refused{JOB} > 0`, "5m", "warning",
		"{{ $labels.instance }} cannot use the changed key files of listener {{ $labels.listener }}, and would not start with them",
		"'kraftgo cluster health' says what is wrong with them.",
	},
}
