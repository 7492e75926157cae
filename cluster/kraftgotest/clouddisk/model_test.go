//go:build linux

package clouddisk

import (
	"bytes"
	"math"
	"testing"
	"time"
)

func modelOf(t *testing.T, c Config) *model {
	m, err := newModel(c)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *model) startWrite(now time.Duration, block int, data []byte) {
	m.submit(now, operation{kind: write, firstBlock: block, bytes: len(data)}, data)
}

func (m *model) readBack(block, size int) []byte {
	data := bytes.Repeat([]byte{0xff}, size)
	m.completeRead(operation{firstBlock: block, bytes: size}, data)
	return data
}

func TestTheTightestLimitSetsTheRate(t *testing.T) {
	for _, c := range []struct {
		bytes, depth int
		wantIOPS     float64
	}{{BlockBytes, 1, 992}, {BlockBytes, 2, 1984}, {BlockBytes, 32, 3000}, {MaxIOBytes, 32, 477}} {
		m := modelOf(t, Config{Speed: GP3})
		m.isThrottled = true
		data := make([]byte, c.bytes)
		var now time.Duration
		for now < time.Second {
			for len(m.inFlight) < c.depth {
				m.startWrite(now, 0, data)
			}
			now = m.completeNext(nil).due
		}
		if math.Abs(float64(m.Writes)/c.wantIOPS-1) > 0.01 {
			t.Errorf("%+v: got %d IOPS", c, m.Writes)
		}
	}
}

func TestReadsReturnTheLastWrite(t *testing.T) {
	for _, hasCache := range []bool{false, true} {
		m := modelOf(t, Config{HasWriteCache: hasCache})
		want := make([]byte, 8*BlockBytes)
		for i := range maxCachedWrites + 100 {
			block := m.random.IntN(7)
			data := want[block*BlockBytes:][:2*BlockBytes]
			clear(data)
			for range 1 << m.random.IntN(14) {
				data[m.random.IntN(len(data))] = byte(i)
			}
			m.startWrite(0, block, data)
			m.completeNext(nil)
			if i%20 == 0 && !bytes.Equal(m.readBack(1, 6*BlockBytes), want[BlockBytes:7*BlockBytes]) {
				t.Fatalf("cache=%t: the disk differs from what was written, after write %d", hasCache, i)
			}
		}
	}
}

func TestPowerLossSparesOnlyDurableWrites(t *testing.T) {
	const blocks = 4
	data := bytes.Repeat([]byte{1}, blocks*BlockBytes)
	stages := []string{"completed before the flush", "completed during the flush", "in flight"}
	for hasCache, durableStages := range map[bool]int{false: 2, true: 1} {
		m := modelOf(t, Config{HasWriteCache: hasCache})
		outcomes := []map[int]bool{{}, {}, {}} // the numbers of blocks that have survived
		for round := range 200 {
			first := round * len(stages) * blocks
			m.startWrite(0, first, data)
			m.completeNext(nil)
			m.startWrite(0, first+blocks, data)
			m.submit(0, operation{kind: flush}, nil)
			m.completeNext(nil)
			m.completeNext(nil)
			m.startWrite(0, first+2*blocks, data)
			m.losePower()
			for i := range stages {
				outcomes[i][bytes.Count(m.readBack(first+i*blocks, len(data)), data[:BlockBytes])] = true
			}
		}
		for i, stage := range stages {
			want := blocks + 1
			if i < durableStages {
				want = 1
			}
			if len(outcomes[i]) != want || !outcomes[i][blocks] {
				t.Errorf("cache=%t, a write %s: got the outcomes %v, want %d with the whole write among them", hasCache, stage, outcomes[i], want)
			}
		}
	}
}
