package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"html"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// consoleCommand measures the console of one node.
func consoleCommand(args []string) (err error) {
	flags := flag.NewFlagSet("console", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	names := flags.Int("names", 10_000, "how many topics and groups the lists have; 0: they are not measured")
	gigabytes := flags.Float64("gigabytes", 2, "size of the topic that is searched; 0: there is none")
	idle := flags.Duration("idle", 2*time.Minute, "how long idle nodes with and without a console are measured; 0: not at all")
	if err := flags.Parse(args); err != nil {
		return err
	}
	fmt.Println("| what | result |\n|---|---|")
	if *idle > 0 {
		if err := measureUnopenedConsole(*binary, *idle); err != nil {
			return err
		}
	}
	b, err := startKraftgo(*binary, "", -1, "dev")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer c.Close()
	if *gigabytes > 0 {
		err = measureConsoleRecords(*binary, b, c, int(*gigabytes*1e9/1024))
	}
	if err == nil && *names > 0 {
		err = measureConsoleLists(b, c, *names)
	}
	return err
}

// measureUnopenedConsole runs two nodes with 100 partitions at the same time, one of them with a console.
func measureUnopenedConsole(binary string, length time.Duration) error {
	results := make(chan error, 2)
	for _, setting := range []string{"console.enable=true", "console.enable=false"} {
		go func() {
			b, err := startKraftgo(binary, "", -1, "dev", "--set", setting, "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0")
			if err != nil {
				results <- err
				return
			}
			share, pss, err := measureIdle(b, 100, 1, 10*time.Second, length)
			fmt.Printf("| an idle node with %s | %.2f %% of a core, %.1f MB |\n", setting, 100*share, float64(pss)/1e6)
			results <- errors.Join(err, b.stop())
		}()
	}
	return errors.Join(<-results, <-results)
}

func readPage(b *broker, path, want string) (string, error) {
	response, err := http.Get("http://" + b.admin + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if text := string(body); err == nil && (!strings.Contains(text, want) || strings.Contains(text, `class="message critical"`)) {
		err = fmt.Errorf("%s lacks %q, or has an error:\n%s", path, want, text)
	}
	return string(body), err
}

// timePage prints the time until a page is complete: of the first request, and the median of five.
func timePage(b *broker, label, path, want string) error {
	var times []float64
	for range 5 {
		begin := time.Now()
		if _, err := readPage(b, path, want); err != nil {
			return err
		}
		times = append(times, 1000*since(begin))
		pause(500 * time.Millisecond) // so that the client has no metadata in its cache
	}
	fmt.Printf("| %s | first %.0f ms, median %.0f ms |\n", label, times[0], slices.Sorted(slices.Values(times))[2])
	return nil
}

var nextStep = regexp.MustCompile(`data-search="([^"]*)"`)

func measureConsoleRecords(binary string, b *broker, c *kgo.Client, records int) error {
	ctx := context.Background()
	if _, err := kadm.NewClient(c).CreateTopic(ctx, 6, 1, nil, "large"); err != nil {
		return err
	}
	values, promise := randomValues(1024), kgo.AbortingFirstErrPromise(c)
	for i := range records {
		c.Produce(ctx, &kgo.Record{Topic: "large", Partition: int32(i % 6), Key: fmt.Append(nil, "k", i), Value: values[i%len(values)]}, promise.Promise())
	}
	if err := errors.Join(promise.Err(), timePage(b, "the newest 50 records", "/topics/large/records", fmt.Sprint(">k", records-1, "<"))); err != nil {
		return err
	}
	for range 3 {
		begin, found := time.Now(), 0
		for path := "/topics/large/records?key=k77"; path != ""; {
			page, err := readPage(b, path, "Searched")
			if err != nil {
				return err
			}
			path, found = html.UnescapeString(nextStep.FindStringSubmatch(page)[1]), found+strings.Count(page, ">k77<")
		}
		searched := since(begin)
		begin = time.Now()
		consume := exec.Command(binary, "consume", "large", "--key", "k77", "--until", "end", "--format", "%k", "-b", b.addr)
		if out, err := consume.Output(); err != nil || string(out) != "k77" || found != 1 {
			return fmt.Errorf("the console finds %d records, and the command %q; want one each: %v", found, out, err)
		}
		fmt.Printf("| a search of all records for a key | %.2f s; kraftgo consume --key: %.2f s |\n", searched, since(begin))
	}
	return nil
}

// measureConsoleLists gives each topic a record, and a group that has not read it.
func measureConsoleLists(b *broker, c *kgo.Client, count int) error {
	ctx, admin := context.Background(), kadm.NewClient(c)
	var names []string
	var records []*kgo.Record
	for i := range count {
		names = append(names, fmt.Sprint("t", i))
		records = append(records, &kgo.Record{Topic: names[i], Value: []byte("x")})
	}
	for chunk := range slices.Chunk(names, 1000) {
		if answers, err := admin.CreateTopics(ctx, 1, 1, nil, chunk...); errors.Join(err, answers.Error()) != nil {
			return errors.Join(err, answers.Error())
		}
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	c.PurgeTopicsFromClient(names...)
	for _, name := range names {
		var offsets kadm.Offsets
		offsets.AddOffset(name, 0, 0, -1)
		if err := admin.CommitAllOffsets(ctx, "g"+name, offsets); err != nil {
			return err
		}
	}
	return errors.Join(
		timePage(b, "the list of topics, by size", "/topics?topics.sort=-size", "1 to 50 of"), timePage(b, "the list of groups, by lag", "/groups?groups.sort=-lag", "1 to 50 of"),
		timePage(b, "one topic with its groups", "/topics/t7", ">gt7<"), timePage(b, "one group", "/group?name=gt7", ">t7<"), timePage(b, "the overview", "/", "Written"),
		timePage(b, "the brokers", "/brokers", "controller"), timePage(b, "the transactions", "/transactions", "None was found"))
}
