package e2e

import (
	"net"
	"path/filepath"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

const azuriteAccount = "kraftgo"

// azuriteKey has the secret of s3Writer, which is valid base64.
var azuriteKey, _ = container.NewSharedKeyCredential(azuriteAccount, s3Writer.secret)

// azureVariable returns the key of the account for the writer, and for others a signature that may only read.
func (l s3Login) azureVariable() string {
	if l == s3Writer {
		return "AZURE_STORAGE_KEY=" + l.secret
	}
	signature, err := sas.BlobSignatureValues{Version: string(store.AzureAPI), ContainerName: s3Bucket, Permissions: "rl", ExpiryTime: time.Now().UTC().Add(48 * time.Hour)}.SignWithSharedKey(azuriteKey)
	if err != nil {
		panic(err)
	}
	return "AZURE_STORAGE_SAS_TOKEN=" + signature.Encode()
}

func (s *s3Server) setUpAzurite(node, home string) {
	host, port, _ := net.SplitHostPort(s.endpoint)
	s.words = []string{
		"env", "AZURITE_ACCOUNTS=" + azuriteAccount + ":" + s3Writer.secret, node, filepath.Join(home, "node_modules", ".bin", "azurite-blob"),
		"--disableTelemetry", "--silent", "--blobHost", host, "--blobPort", port, "--location", s.dir,
	}
	s.startFirst()
	options := &container.ClientOptions{PerCallPolicies: []policy.Policy{store.AzureAPI}}
	client, err := container.NewClientWithSharedKeyCredential("http://"+filepath.Join(s.endpoint, azuriteAccount, s3Bucket), azuriteKey, options)
	if err == nil {
		_, err = client.Create(s.t.Context(), nil)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}
