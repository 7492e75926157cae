// Package dashboards has the Grafana dashboard and the Prometheus alerts for the metrics that
// brokers export. 'kraftgo metrics' prints them. Package problems declares the alerts.
package dashboards
