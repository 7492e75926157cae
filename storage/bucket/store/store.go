// Package store has the places that keep the objects of a bucket: a server that speaks S3, Google Cloud
// Storage, Azure Blob Storage, a directory, and memory for tests. A store knows names and bytes; package
// bucket knows what they mean.
package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"net/url"
	"path/filepath"
	"strings"
)

// ErrNotFound means that the store has answered, and has no such object.
var ErrNotFound = fs.ErrNotExist

// ErrImmutable means that a write-once store has refused to replace or delete an object.
var ErrImmutable = errors.New("a retention policy or hold of the bucket protects the object")

// Store keeps objects by name. Names have slashes, and are relative to the store's prefix. Any
// goroutine may call the methods.
//
// Put, Get and Delete need no deadline. They go on for as long as bytes move, and fail with [ErrStalled] otherwise.
type Store interface {
	// Put stores an object whole or not at all, durably. After an error, the object may exist, or
	// appear later. A write-once store keeps an existing object, and returns [ErrImmutable].
	Put(ctx context.Context, name string, content []byte) error
	// Get appends the first limit bytes of an object to buffer, or all if it has fewer.
	Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error)
	// List returns the names below a folder that sort after a name, those of each folder in ascending order.
	// It ends after an error. The folder is "" or ends with a slash.
	List(ctx context.Context, folder, after string) iter.Seq2[string, error]
	// Delete removes an object, which need not exist. A write-once store may return [ErrImmutable].
	Delete(ctx context.Context, name string) error
}

const addressForms = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or a directory"

// Open returns the store at an address, and that address in a form that is the same on every machine.
// Open sends no request.
func Open(address string) (s Store, canonical string, err error) {
	scheme, _, isURL := strings.Cut(address, "://")
	switch {
	case address == "":
		return nil, "", errors.New("the address of the bucket is empty: want " + addressForms)
	case signatureOption.MatchString(address):
		return nil, "", errLoginInAddress
	case !isURL && (strings.HasPrefix(address, "s3:") || strings.HasPrefix(address, "gs:/") || strings.HasPrefix(address, "azure:/")):
		return nil, "", errors.New("the address of the bucket has too few slashes: want " + addressForms)
	case !isURL:
		dir, err := filepath.Abs(address)
		return Directory(dir), dir, err
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, "", fmt.Errorf("the address of the bucket: %w", errors.Unwrap(err)) // without the URL, which may have a password
	}
	switch scheme {
	case "s3":
		s, err = openS3(u)
	case "gs":
		s, err = openGoogle(u)
	case "azure":
		s, err = openAzure(u)
	default:
		err = fmt.Errorf("the address of the bucket begins with %s://: want %s. For another server than Amazon's, add ?endpoint=https://HOST", scheme, addressForms)
	}
	if err != nil {
		return nil, "", err
	}
	u.Path, u.RawQuery = strings.TrimSuffix("/"+prefixOf(u), "/"), strings.NewReplacer("%3A", ":", "%2F", "/").Replace(u.Query().Encode())
	return s, u.String(), nil
}
