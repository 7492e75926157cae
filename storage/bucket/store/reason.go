package store

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
)

const (
	// maxErrorBytes bounds what is read of an error response.
	maxErrorBytes = 64 << 10
	// maxReasonLength bounds a server's reason, in characters. It goes into logs and into the metadata.
	maxReasonLength = 500
	// minSecretLength keeps short words of a credential, such as its scheme, from being hidden in a reason.
	minSecretLength = 8
)

// errorDocument is the body of an error response of any of the clouds.
type errorDocument struct {
	minio.ErrorResponse
	// Google's and Azure's messages are generic. These fields say which permission, scope or rule is at fault.
	GoogleDetails string `xml:"Details,omitempty"`
	AzureDetails  string `xml:"AuthenticationErrorDetail,omitempty"`
}

// echoedRequest finds the end of a reason in which Azure repeats the request, or gives its id and time.
// The controller commits a problem whenever its text changes.
var echoedRequest = regexp.MustCompile(`(?is)(\nRequestId:|(Server used following )?string to sign).*`)

// parseErrorDocument returns a document whose Message is the server's whole reason, in one bounded
// line without the secrets. It returns false if the body is no error document.
func parseErrorDocument(body []byte, secrets []string) (minio.ErrorResponse, bool) {
	var d errorDocument
	if xml.Unmarshal(body, &d) != nil {
		return minio.ErrorResponse{}, false
	}
	var reason string
	for _, part := range []string{d.Message, d.GoogleDetails, d.AzureDetails} {
		reason += " " + echoedRequest.ReplaceAllString(part, "")
	}
	for _, secret := range secrets {
		if len(secret) >= minSecretLength {
			reason = strings.NewReplacer(secret, "[hidden]", url.QueryEscape(secret), "[hidden]").Replace(reason)
		}
	}
	words := strings.FieldsFunc(reason, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	d.Message = fmt.Sprintf("%.*s", maxReasonLength, strings.Join(words, " "))
	return d.ErrorResponse, true
}

// secretsOf returns the tokens and signatures in a request's headers. Secret keys are never sent.
func secretsOf(request *http.Request) []string {
	authorization := request.Header.Get("Authorization")
	_, token, _ := strings.Cut(authorization, "Bearer ")
	_, s3Signature, _ := strings.Cut(authorization, "Signature=")
	_, azureSignature, _ := strings.Cut(authorization, ":")
	return []string{token, s3Signature, azureSignature, request.Header.Get("X-Amz-Security-Token")}
}

// withReason returns the code of an error response, and the server's reason if it has given one.
func withReason(code, reason string) string {
	if reason == "" {
		return code
	}
	return code + ": " + reason
}
