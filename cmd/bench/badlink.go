//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// badLink loses or delays the packets of a machine, also those of clients. Some kernels lack netem,
// so the packets go through this process, between two tun devices.
type badLink struct {
	loss  float64       // share of the packets, in each direction
	delay time.Duration // in each direction
}

// apply replaces the link of the victim until ctx ends. The routes end with their devices.
func (l badLink) apply(ctx context.Context, c *sickCluster) error {
	m := c.victim
	outer, err := openTun(m.gateway(), m.host())
	if err != nil {
		return err
	}
	defer outer.Close()
	var inner *os.File
	err = m.inside(func() (err error) {
		inner, err = openTun(m.host(), m.gateway(), "10.78.0.0/16")
		return err
	})
	if err != nil {
		return err
	}
	defer inner.Close()
	var in, out atomic.Int64
	go l.forward(outer, inner, &in)
	go l.forward(inner, outer, &out)
	<-ctx.Done()
	if in.Load() == 0 || out.Load() == 0 {
		return errors.New("no packet has taken the bad link, so it had no effect")
	}
	return nil
}

// openTun creates a tun device in the namespace of the calling thread, and routes destinations to it.
func openTun(source string, destinations ...string) (*os.File, error) {
	request, err := unix.NewIfreq("tun0")
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	lines := []string{"link set tun0 up"}
	for _, to := range destinations {
		lines = append(lines, "route add "+to+" dev tun0 src "+source)
	}
	return os.NewFile(uintptr(fd), "tun0"), runIP(lines...)
}

// forward copies and counts packets of IPv4 until from is closed. It keeps their order, since TCP
// takes a change of the order for a loss.
func (l badLink) forward(from, to *os.File, count *atomic.Int64) {
	type packet struct {
		data []byte
		due  time.Time
	}
	underWay := make(chan packet, 10_000)
	defer close(underWay)
	go func() {
		for p := range underWay {
			pause(time.Until(p.due))
			_, _ = to.Write(p.data) // fails when the fault has ended
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if buffer[0]>>4 == 4 && rand.Float64() >= l.loss {
			count.Add(1)
			underWay <- packet{bytes.Clone(buffer[:n]), time.Now().Add(l.delay)}
		}
	}
}
