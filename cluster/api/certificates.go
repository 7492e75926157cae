package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// describeCertificates returns the value of [measure.CertificatesSetting].
func (b *Broker) describeCertificates() string {
	list := []measure.Certificate{}
	for _, read := range b.Certificates {
		list = append(list, read())
	}
	text, _ := json.Marshal(list) // a certificate has no year that JSON lacks
	return string(text)
}
