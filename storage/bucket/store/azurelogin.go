package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// azureLogin chooses the credentials for Azure. The library's default chain would ask the metadata
// service and run programs, without the operator's consent.
type azureLogin struct {
	account, containerURL string
	mayAskInstance        bool
}

// variable returns a variable of the environment. A value from a file often ends with a line break.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

func (l azureLogin) newClient() (*container.Client, error) {
	base, err := newTransport()
	if err != nil {
		return nil, err
	}
	transport := &azureTransport{next: watchedTransport{base}}
	options := &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Transport: transport, Retry: policy.RetryOptions{MaxRetries: s3Tries - 1, RetryDelay: 100 * time.Millisecond},
		PerCallPolicies: []policy.Policy{AzureAPI},
	}}
	if key := variable("AZURE_STORAGE_KEY"); key != "" {
		credential, err := container.NewSharedKeyCredential(l.account, key)
		if err != nil {
			return nil, errors.New("AZURE_STORAGE_KEY is not in base64: give only the key of the account, and no connection string")
		}
		return container.NewClientWithSharedKeyCredential(l.containerURL, credential, options)
	}
	sas, err := sharedAccessSignature()
	if err != nil {
		return nil, err
	}
	if sas != nil {
		transport.sas = sas.Encode()
		return container.NewClientWithNoCredential(l.containerURL, options)
	}
	identity, err := l.identity(options.ClientOptions)
	if err != nil {
		return nil, fmt.Errorf("the credentials for Azure: %w", err)
	}
	return container.NewClient(l.containerURL, azureIdentity{identity}, options)
}

// sharedAccessSignature returns the signature in the environment, or nil.
func sharedAccessSignature() (url.Values, error) {
	text := variable("AZURE_STORAGE_SAS_TOKEN")
	if text == "" {
		return nil, nil
	}
	sas, err := url.ParseQuery(strings.TrimPrefix(text, "?"))
	if err != nil || !sas.Has("sig") || strings.Contains(text, "://") {
		return nil, errors.New("AZURE_STORAGE_SAS_TOKEN is no shared access signature: give the part of its URL after the question mark")
	}
	return sas, nil
}

// identity needs no discovery of the authority, since only the operator can set AZURE_AUTHORITY_HOST.
func (l azureLogin) identity(options azcore.ClientOptions) (azcore.TokenCredential, error) {
	options.PerCallPolicies = nil // they are for the storage service
	client, tenant, secret := variable("AZURE_CLIENT_ID"), variable("AZURE_TENANT_ID"), variable("AZURE_CLIENT_SECRET")
	tokenFile := variable("AZURE_FEDERATED_TOKEN_FILE")
	switch {
	case tokenFile+secret != "" && (client == "" || tenant == ""):
		return nil, errors.New("set AZURE_CLIENT_ID and AZURE_TENANT_ID too. On Kubernetes, the service account needs the annotation azure.workload.identity/client-id")
	case tokenFile != "":
		return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
			ClientOptions: options, ClientID: client, TenantID: tenant, TokenFilePath: tokenFile, DisableInstanceDiscovery: true,
		})
	case secret != "":
		return azidentity.NewClientSecretCredential(tenant, client, secret, &azidentity.ClientSecretCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
	case l.mayAskInstance:
		options.Transport = &azureTransport{next: watchedTransport{&http.Transport{}}} // a proxy would get the token of its own machine
		managed := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: options}
		if client != "" {
			managed.ID = azidentity.ClientID(client)
		}
		return azidentity.NewManagedIdentityCredential(managed)
	}
	return nil, errors.New("there are none: set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, AZURE_FEDERATED_TOKEN_FILE or AZURE_CLIENT_SECRET, or add instance-role=true to the address for a managed identity")
}

// AzureAPI is the version of the storage API that each request names. The library would name its newest one, which
// Azurite refuses until a later release.
const AzureAPI azureAPI = "2026-06-06"

type azureAPI string

func (v azureAPI) Do(r *policy.Request) (*http.Response, error) {
	header := map[string][]string(r.Raw().Header) // the library does not use the canonical name
	header["x-ms-version"] = []string{string(v)}
	return r.Next()
}

type azureIdentity struct{ azcore.TokenCredential }

func (i azureIdentity) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := i.TokenCredential.GetToken(ctx, o)
	return token, loginError("Azure", err)
}

// azureTransport adds a shared access signature below the library, whose errors and logs have URLs.
// It follows no redirect, which would take the signature elsewhere.
type azureTransport struct {
	next http.RoundTripper
	sas  string
}

func (t *azureTransport) Do(request *http.Request) (*http.Response, error) {
	signed := request
	if t.sas != "" {
		signed = request.Clone(request.Context())
		signed.URL.RawQuery = strings.TrimPrefix(signed.URL.RawQuery+"&"+t.sas, "&")
	}
	response, err := t.next.RoundTrip(signed)
	if err == nil {
		response.Request = request
	}
	return response, err
}
