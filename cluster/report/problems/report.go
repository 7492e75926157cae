package problems

// Report is a value in JSON that a broker returns among its settings, if a request names it.
type Report struct {
	Setting string
	Subject string // for the notice that it was not checked
	Zero    any    // the zero value of its Go type
}

// ReportOf is a report with its Go type.
type ReportOf[T any] struct{ *Report }

// Reports has all reports, in the order of their declarations.
var Reports []*Report

func newReport[T any](setting, subject string) ReportOf[T] {
	r := &Report{setting, subject, *new(T)}
	Reports = append(Reports, r)
	return ReportOf[T]{r}
}

// responses stands in place of a report for a problem that the health check finds in other responses.
var responses = &Report{}

// Metric is a metric of brokers. It is a counter if its name ends in _total, and otherwise a gauge.
type Metric struct {
	Name, Help string
	Label      string // "": it has only one series
	// Read calls add for each series that a value of the report has. NaN leaves a series out.
	Read func(report any, add func(label string, value float64))
}

// named refers to a metric that follows from no report. Package metrics declares it.
func named(name string) Metric { return Metric{Name: name} }

// Single returns a metric with one series, of a report of the type T.
func Single[T any](name, help string, value func(T) float64) Metric {
	return Metric{name, help, "", func(report any, add func(string, float64)) { add("", value(report.(T))) }}
}

// ByLabel returns a metric with a series for each element of a report of the type []E.
func ByLabel[E any](name, label, help string, series func(E) (label string, value float64)) Metric {
	return Metric{name, help, label, func(report any, add func(string, float64)) {
		for _, element := range report.([]E) {
			add(series(element))
		}
	}}
}

// within returns m for a report of the type T, of which part returns what m reads.
func within[T any](part func(T) any, m Metric) Metric {
	read := m.Read
	m.Read = func(report any, add func(string, float64)) { read(part(report.(T)), add) }
	return m
}

func oneIf(isSet bool) float64 {
	if isSet {
		return 1
	}
	return 0
}
