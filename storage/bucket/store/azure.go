package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// azure is a prefix in a container of Azure Blob Storage.
type azure struct {
	container, prefix string // the prefix is "" or ends with a slash
	// client reads the credentials at the first request, so that an address can be checked without them.
	client func() (*container.Client, error)
}

var azureAccount = regexp.MustCompile(`^[a-z0-9]{3,24}$`)

func openAzure(u *url.URL) (*azure, error) {
	if err := checkCloudAddress(u); err != nil {
		return nil, err
	}
	name, prefix, _ := strings.Cut(prefixOf(u), "/")
	if !azureAccount.MatchString(u.Host) || name == "" {
		return nil, errors.New("the address of the bucket must begin with azure://ACCOUNT/CONTAINER, with the bare name of the storage account")
	}
	query := u.Query()
	// An emulator has the account in its path.
	endpoint, err := parseEndpoint(cmp.Or(query.Get("endpoint"), "https://"+u.Host+".blob.core.windows.net"), u.Host)
	if err != nil {
		return nil, err
	}
	login := azureLogin{account: u.Host, containerURL: endpoint.JoinPath(name).String(), mayAskInstance: query.Get("instance-role") == "true"}
	return &azure{container: name, prefix: prefix, client: sync.OnceValues(login.newClient)}, nil
}

// explain adds the next step to an error. The library's own text for an answer has many lines, and is left out.
func (a *azure) explain(err error, verb, name string) error {
	if err == nil {
		return nil
	}
	request := fmt.Sprintf("%s %s/%s%s", verb, a.container, a.prefix, name)
	answer, isAnswer := errors.AsType[*azcore.ResponseError](err)
	switch {
	case !isAnswer:
		return fmt.Errorf("%s: %w", request, err)
	case bloberror.HasCode(err, bloberror.BlobNotFound):
		return fmt.Errorf("%s: %w", name, ErrNotFound)
	case bloberror.HasCode(err, bloberror.ContainerNotFound):
		return fmt.Errorf("the account has no container %s: create it, or correct the address", a.container)
	case bloberror.HasCode(err, bloberror.BlobArchived):
		return fmt.Errorf("%s: the object is archived: rehydrate it, and remove the lifecycle rule that archives it", request)
	case bloberror.HasCode(err, bloberror.BlobImmutableDueToPolicy, "BlobImmutableDueToLegalHold"):
		return fmt.Errorf("the server refuses to %s (%s): %w", request, describeAnswer(answer), ErrImmutable)
	case isDenial(answer.StatusCode):
		return fmt.Errorf("the server refuses to %s (%s): check the credentials, the account's firewall and this machine's clock. An identity needs the role Storage Blob Data Contributor", request, describeAnswer(answer))
	}
	return fmt.Errorf("%s: the server answers %d %s", request, answer.StatusCode, describeAnswer(answer))
}

// describeAnswer returns the code of an error response with Azure's reason.
func describeAnswer(answer *azcore.ResponseError) string {
	body, _ := runtime.Payload(answer.RawResponse) // without a body, the code is all that is known
	// The library's request lacks the shared access signature: see azureTransport.
	sas, _ := sharedAccessSignature()
	document, _ := parseErrorDocument(body, append(secretsOf(answer.RawResponse.Request), sas.Get("sig")))
	return withReason(cmp.Or(answer.ErrorCode, http.StatusText(answer.StatusCode)), document.Message)
}

// Put implements [Store].
func (a *azure) Put(ctx context.Context, name string, content []byte) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	sum := md5.Sum(content)
	options := &blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum[:])}
	_, err = client.NewBlockBlobClient(a.prefix+name).Upload(countingStalls(ctx), streaming.NopCloser(bytes.NewReader(content)), options)
	return a.explain(err, "write", name)
}

// Get implements [Store].
func (a *azure) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	client, err := a.client()
	if err != nil {
		return nil, err
	}
	buffer, err = getInRanges(ctx, limit, buffer, func(ctx context.Context, from int) (objectRange, error) {
		options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: int64(from), Count: int64(limit - from)}}
		r, err := client.NewBlobClient(a.prefix+name).DownloadStream(ctx, options)
		if from == 0 && bloberror.HasCode(err, bloberror.InvalidRange) {
			return emptyObject, nil
		}
		return objectRange{r.Body, valueOr(r.ContentLength, -1), string(valueOr(r.ETag, "")), valueOr(r.ContentRange, "")}, err
	})
	return buffer, a.explain(err, "read", name)
}

func valueOr[T any](p *T, otherwise T) T { return *cmp.Or(p, &otherwise) }

// List implements [Store].
func (a *azure) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		client, err := a.client()
		if err != nil {
			yield("", err)
			return
		}
		options := &container.ListBlobsFlatOptions{Prefix: new(a.prefix + folder), MaxResults: new(int32(1000)), Include: container.ListBlobsInclude{Metadata: true}}
		if after > folder {
			options.StartFrom = new(a.prefix + after)
		}
		for pages := client.NewListBlobsFlatPager(options); pages.More(); {
			page, err := pages.NextPage(countingStalls(ctx))
			if err == nil && page.Segment == nil {
				err = errors.New("the answer is no listing: check the endpoint")
			}
			if err != nil {
				yield("", a.explain(err, "list", folder))
				return
			}
			for _, item := range page.Segment.BlobItems {
				name := strings.TrimPrefix(valueOr(item.Name, ""), a.prefix)
				// StartFrom includes its name, and older servers ignore it.
				if name > after && !isFolder(item) && !yield(name, nil) {
					return
				}
			}
		}
	}
}

// isFolder finds the objects that tools keep for folders, and those of an account with a hierarchical namespace.
func isFolder(item *container.BlobItem) bool {
	return strings.HasSuffix(*item.Name, "/") || valueOr(item.Metadata["hdi_isfolder"], "") == "true"
}

// Delete implements [Store].
func (a *azure) Delete(ctx context.Context, name string) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	if _, err = client.NewBlobClient(a.prefix+name).Delete(countingStalls(ctx), nil); bloberror.HasCode(err, bloberror.BlobNotFound) {
		return nil
	}
	return a.explain(err, "delete", name)
}
