package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

// connectionSettings has the settings with which the client connects to a broker.
type connectionSettings struct {
	Address     string // of the broker
	Authority   string // file with the certificates that the client trusts; "": no TLS
	Certificate string // file with the client's certificate and its key; "": none
	Mechanism   string // of SASL; "": none
	User        string
	Password    string
}

// loadConnectionSettings reads the settings of a connection from a JSON file. All clients that are
// created later connect with these settings.
func loadConnectionSettings(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var c connectionSettings
	if err := json.Unmarshal(text, &c); err != nil {
		return err
	}
	config, err := c.tls()
	if err != nil {
		return err
	}
	mechanism, err := c.mechanism()
	if err != nil {
		return err
	}
	bootstrap = c.Address
	kafka.DefaultDialer = &kafka.Dialer{Timeout: 10 * time.Second, TLS: config, SASLMechanism: mechanism}
	kafka.DefaultTransport = &kafka.Transport{TLS: config, SASL: mechanism}
	return nil
}

func (c *connectionSettings) tls() (*tls.Config, error) {
	if c.Authority == "" {
		return nil, nil
	}
	trusted, err := os.ReadFile(c.Authority)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if c.Certificate != "" {
		pair, err := tls.LoadX509KeyPair(c.Certificate, c.Certificate)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func (c *connectionSettings) mechanism() (sasl.Mechanism, error) {
	switch c.Mechanism {
	case "":
		return nil, nil
	case "PLAIN":
		return plain.Mechanism{Username: c.User, Password: c.Password}, nil
	case "SCRAM-SHA-256":
		return scram.Mechanism(scram.SHA256, c.User, c.Password)
	case "SCRAM-SHA-512":
		return scram.Mechanism(scram.SHA512, c.User, c.Password)
	}
	return nil, fmt.Errorf("kafka-go has no mechanism %s", c.Mechanism)
}
