//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/metadata/config"
)

const (
	bucketDelay  = 50 * time.Millisecond
	bucketHost   = "10.78.0.1"      // on the router, so in no zone
	minioAddress = "127.0.0.1:9000" // the row has a network of its own
)

// startWithBucket starts a delayed S3 server and the cluster, and opts the topic in.
func (c *zoneCluster) startWithBucket() error {
	if err := runIP("link set lo up", "addr add "+bucketHost+"/32 dev lo"); err != nil {
		return err
	}
	if err := c.startMinIO(); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", bucketHost+":0")
	if err != nil {
		return err
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go delayRequests(conn)
		}
	}()
	c.settings = append(c.settings, fmt.Sprintf("%s=s3://zones/bench?endpoint=http://%s&region=us-east-1", config.ReplicationBucketURL, listener.Addr()))
	if err := c.start(); err != nil {
		return err
	}
	return run(c.binary, "config", "set", "topic", sickTopic, config.ReplicationBucketEnable+"=true", "-b", c.seeds[0])
}

// delayRequests passes the requests of a connection on to the server, each after bucketDelay. The kernel
// copies the bodies, where a proxy of net/http would take CPU time from the brokers.
func delayRequests(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", minioAddress)
	if err != nil {
		return // the node counts the failure
	}
	defer server.Close()
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server) // until either side closes
	}()
	for first := make([]byte, 4096); ; {
		n, err := client.Read(first)
		if err != nil {
			return
		}
		pause(bucketDelay)
		passed := bufio.NewReader(io.TeeReader(io.MultiReader(bytes.NewReader(first[:n]), client), server))
		request, err := http.ReadRequest(passed)
		if err != nil {
			return
		}
		if _, err := io.CopyN(server, client, request.ContentLength-int64(passed.Buffered())); err != nil {
			return
		}
	}
}

// startMinIO starts the S3 server, and puts its credentials into the environment, for the nodes.
// SeaweedFS and Garage need more CPU time than two cores have left.
func (c *zoneCluster) startMinIO() error {
	home, err := installClients("minio-server")
	if err != nil {
		return err
	}
	// A real bucket does not share the brokers' disk. The mount ends with the row's namespace.
	dir := filepath.Join(c.Dir, "s3")
	if err := errors.Join(os.Mkdir(dir, 0o700), unix.Mount("tmpfs", dir, "tmpfs", 0, "")); err != nil {
		return err
	}
	key, secret := rand.Text(), rand.Text()
	server := exec.Command(filepath.Join(home, "minio-server/conda/bin/minio"), "server", "--quiet", "--address", minioAddress, dir)
	server.Env = []string{"HOME=" + c.Dir, "MINIO_ROOT_USER=" + key, "MINIO_ROOT_PASSWORD=" + secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off"}
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		return err
	}
	client, err := minio.New(minioAddress, &minio.Options{Creds: credentials.NewStaticV4(key, secret, "")})
	if err != nil {
		return err
	}
	if err := retryFor(time.Minute, func() error { return client.MakeBucket(context.Background(), "zones", minio.MakeBucketOptions{}) }); err != nil {
		return fmt.Errorf("create a bucket in MinIO: %w", err)
	}
	return errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", key), os.Setenv("AWS_SECRET_ACCESS_KEY", secret), os.Unsetenv("AWS_SESSION_TOKEN"), os.Setenv("NO_PROXY", "*"))
}
