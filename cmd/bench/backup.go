//go:build linux

package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// backupCommand measures how fast a backup and a restore are. The bucket is a directory.
// A second restore reads it through a server that is slow, and breaks transfers off.
func backupCommand(args []string) error {
	flags := flag.NewFlagSet("backup", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	buckets := flags.String("buckets", "", "a directory for the buckets, which should be on another disk than the nodes' data")
	sizes := flags.String("gb", "0.5,5", "the sizes in GB that are backed up and restored")
	delay := flags.Duration("delay", 100*time.Millisecond, "of each request of the second restore")
	breakEvery := flags.Int64("break-every", 20, "one of so many of its downloads breaks off; 0: none")
	if err := flags.Parse(args); err != nil {
		return err
	}
	for size := range strings.FieldsFuncSeq(*sizes, func(r rune) bool { return r == ',' }) {
		gigabytes, err := strconv.ParseFloat(size, 64)
		if err != nil {
			return fmt.Errorf("-gb: %w", err)
		}
		if err := withBucket(*buckets, func(dir, bucket, key string) error {
			return measureBackupSpeed(*binary, dir, &breakingBucket{slowBucket: slowBucket{dir: bucket, delay: *delay}, every: *breakEvery}, key, gigabytes)
		}); err != nil {
			return err
		}
	}
	return nil
}

// withBucket calls f with a directory for nodes, an empty bucket below a parent directory, and a key file.
func withBucket(parent string, f func(dir, bucket, key string) error) error {
	dir, err := os.MkdirTemp("", "backup-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	bucket, err := os.MkdirTemp(parent, "bucket-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(bucket)
	if err := os.WriteFile(dir+"/key", []byte(rand.Text()+rand.Text()), 0o600); err != nil {
		return err
	}
	return f(dir, bucket, dir+"/key")
}

func hasExactPoint(bucket string) bool {
	names, _ := filepath.Glob(bucket + "/points/*-exact") // the pattern is valid
	return len(names) > 0
}

func measureBackupSpeed(binary, dir string, troubled *breakingBucket, key string, gigabytes float64) error {
	bucket := troubled.dir
	// run starts a node, and stops it after f. It returns how long that took, and the most memory that the node had.
	run := func(data string, f func(*broker) error, args ...string) (seconds, megabytes float64, _ error) {
		begin := time.Now()
		b, err := startKraftgo(binary, data, -1, append(args, "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0")...)
		if err != nil {
			return 0, 0, err
		}
		err = f(b)
		seconds = since(begin)
		status, statusErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.pids[0]))
		kilobytes, _ := strconv.ParseFloat(string(bytes.TrimSpace(peakMemory.ReplaceAll(status, []byte("$1")))), 64)
		return seconds, kilobytes * 1024 / 1e6, errors.Join(err, statusErr, b.stop())
	}
	if _, _, err := run(dir+"/old", func(b *broker) error {
		_, err := b.run(-1, "produce", "-partitions", "1", "-size", "1024", "-records", strconv.Itoa(int(gigabytes*1e9/1024)))
		return err
	}, "init"); err != nil {
		return err
	}
	_, idle, err := run(dir+"/old", func(*broker) error { pause(2 * time.Second); return nil }, "start")
	if err != nil {
		return err
	}
	seconds, peak, err := run(dir+"/old", func(*broker) error {
		for end := time.Now().Add(time.Hour); !hasExactPoint(bucket); pause(50 * time.Millisecond) {
			if time.Now().After(end) {
				return errors.New("there is no consistent point after an hour")
			}
		}
		return nil
	}, "start", "--bucket", bucket, "--bucket-key-file", key, "--set", "cluster.bucket.interval.ms=1000")
	if err = errors.Join(err, os.RemoveAll(dir+"/old")); err != nil {
		return err
	}
	fmt.Printf("%.1f GB: backup %.0f MB/s, with %.0f MB more memory", gigabytes, gigabytes*1e3/seconds, peak-idle)
	seconds, peak, err = run(dir+"/new", func(*broker) error { return nil }, "init", "--restore", bucket, "--bucket-key-file", key)
	fmt.Printf("; restore %.0f MB/s, with %.0f MB more\n", gigabytes*1e3/seconds, peak-idle)
	err = errors.Join(err, os.RemoveAll(dir+"/new"), os.Setenv("AWS_ACCESS_KEY_ID", "bench"), os.Setenv("AWS_SECRET_ACCESS_KEY", "bench"))
	if err != nil {
		return err
	}
	server := httptest.NewServer(troubled)
	defer server.Close()
	seconds, peak, err = run(dir+"/new", func(*broker) error { return nil }, "init", "--restore", "s3://bench?region=bench&endpoint="+server.URL, "--bucket-key-file", key)
	if err != nil {
		return err
	}
	fmt.Printf("  with %s for each request, and %d of %d downloads broken: restore %.0f MB/s, with %.0f MB more\n",
		troubled.delay, troubled.broken.Load(), troubled.downloads.Load(), gigabytes*1e3/seconds, peak-idle)
	return nil
}

var peakMemory = regexp.MustCompile(`(?s).*VmHWM:\s*(\d+) kB.*`)
