//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	orderAvro = `{"type":"record","name":"Order","fields":[{"name":"customer","type":"string"},{"name":"status","type":"string"},{"name":"amount","type":"double"},` +
		`{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[{"name":"sku","type":"string"},{"name":"qty","type":"int"},{"name":"price","type":"double"}]}}},` +
		`{"name":"note","type":"string"}]}`
	orderProtobuf = `syntax = "proto3"; message Order { string customer = 1; string status = 2; double amount = 3; repeated Item items = 4; string note = 5; }
		message Item { string sku = 1; int32 qty = 2; double price = 3; }`
)

// recordJobs has the arguments of kraftgo, and those with which kcat does the same.
var recordJobs = [][2]string{
	{"consume plain --until end", "-C -t plain -e -q"},
	{"consume plain --until end --format json", "-C -t plain -e -q -J"},
	{"consume plain --until end --value FAILED"},
	{"consume plain --until end --value /(?i)failed/"},
	{"consume plain --until end --value /FAILED|LATE/"},
	{"consume plain --until end --key k77"},
	{"consume protobuf --until end --key k77 --decode"},
	{"consume avro --until end --decode"},
	{"consume protobuf --until end --decode"},
	{"produce sink --file lines", "-P -t sink -l lines"},
	{"produce sink --file jsonl --input json"},
	{"produce sink --file csv --input csv"},
}

// recordsCommand measures the CPU time of the commands that read and write records, beside kcat's.
func recordsCommand(args []string) error {
	flags := flag.NewFlagSet("records", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	count := flags.Int("records", 100_000, "how many records of about 400 bytes each job has")
	runs := flags.Int("runs", 5, "how often each job is measured")
	if err := flags.Parse(args); err != nil {
		return err
	}
	kraftgo, err := filepath.Abs(*binary)
	if _, kcatErr := exec.LookPath("kcat"); err != nil || kcatErr != nil || *binary == "" || *count < 1 || *runs < 1 {
		return errors.New("want kcat, -kraftgo, which 'just bench records' gives, and -records and -runs above 0")
	}
	return inTempDir("", func(dir string) (err error) {
		nodes, err := startNodes(kraftgo, dir+"/data", numberedDirs(dir+"/data", 1))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stopNodes(nodes)) }()
		measure := func(program, line string, runs int) (time.Duration, error) {
			return medianCPU(dir, runs, program, append(strings.Fields(line), "-b", nodes[0].client)...)
		}
		if err := writeOrders(dir, *count); err != nil {
			return err
		}
		for _, line := range []string{
			"topic create plain avro protobuf sink --partitions 1", "schema register avro-value order.avsc", "schema register protobuf-value order.proto",
			"produce plain --file jsonl --input json", "produce avro --file jsonl --input json --encode", "produce protobuf --file jsonl --input json --encode",
		} {
			if _, err := measure(kraftgo, line, 1); err != nil {
				return err
			}
		}
		fmt.Println("| job | CPU, s | kcat |\n|---|---|---|")
		for _, job := range recordJobs {
			ours, err := measure(kraftgo, job[0], *runs)
			theirs := ""
			if err == nil && job[1] != "" {
				var cpu time.Duration
				cpu, err = measure("kcat", job[1], *runs)
				theirs = fmt.Sprintf("%.2f", cpu.Seconds())
			}
			if err != nil {
				return err
			}
			fmt.Printf("| `%s` | %.2f | %s |\n", job[0], ours.Seconds(), theirs)
		}
		return nil
	})
}

// medianCPU runs a program in a directory, and drops its output.
func medianCPU(dir string, runs int, program string, args ...string) (time.Duration, error) {
	var times []time.Duration
	for range runs {
		var messages bytes.Buffer
		cmd := exec.Command(program, args...)
		cmd.Dir, cmd.Stderr = dir, &messages
		if err := cmd.Run(); err != nil {
			return 0, fmt.Errorf("%s: %w\n%s", cmd, err, &messages)
		}
		times = append(times, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	slices.Sort(times)
	return times[runs/2], nil
}

// writeOrders writes the schemas, and the same random orders in each form. One in a hundred has failed.
func writeOrders(dir string, count int) (err error) {
	random, words := rand.New(rand.NewPCG(1, 1)), strings.Fields("alpha bravo charlie delta echo foxtrot golf hotel india juliet kilo lima")
	files := map[string][]byte{"order.avsc": []byte(orderAvro), "order.proto": []byte(orderProtobuf)}
	files["csv"] = []byte("customer,status,amount,sku1,qty1,price1,sku2,qty2,price2,sku3,qty3,price3,sku4,qty4,price4,note\n")
	for i := range count {
		customer, status, amount := fmt.Sprint("c-", random.IntN(1e6)), "PAID", float64(random.IntN(50_000))/100
		if i%100 == 0 {
			status = "FAILED"
		}
		files["csv"] = fmt.Appendf(files["csv"], "%s,%s,%v", customer, status, amount)
		var items, note []string
		for range 4 {
			sku, quantity, price := fmt.Sprintf("%012x", random.Uint64()>>16), 1+random.IntN(8), float64(random.IntN(9900))/100
			items = append(items, fmt.Sprintf(`{"sku":%q,"qty":%d,"price":%v}`, sku, quantity, price))
			files["csv"] = fmt.Appendf(files["csv"], ",%s,%d,%v", sku, quantity, price)
		}
		for range 25 {
			note = append(note, words[random.IntN(len(words))])
		}
		value := fmt.Sprintf(`{"customer":%q,"status":%q,"amount":%v,"items":[%s],"note":%q}`, customer, status, amount, strings.Join(items, ","), strings.Join(note, " "))
		line, marshalErr := json.Marshal(map[string]string{"key": fmt.Sprint("k", i), "value": value})
		err = errors.Join(err, marshalErr)
		files["csv"] = fmt.Appendf(files["csv"], ",%s\n", strings.Join(note, " "))
		files["lines"], files["jsonl"] = fmt.Appendln(files["lines"], value), fmt.Appendf(files["jsonl"], "%s\n", line)
	}
	for name, data := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	return err
}
