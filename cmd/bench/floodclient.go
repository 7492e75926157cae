//go:build linux

package main

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// carelessClient repeats the step of a load. It ignores throttle times, and never gives up.
type carelessClient struct {
	host   *floodHost
	home   int32              // the broker for requests that any broker serves
	name   string             // new for each step: the client id, and the name of what the step makes
	conns  map[int32]*rawConn // by broker
	led    []int32            // the partitions of floodTopic that home leads; nil: not known
	leaked []*rawConn         // the garbage collector would close them otherwise
}

// carelessBackoff is the pause after a failure, as retry.backoff.ms of the usual clients.
const carelessBackoff = 100 * time.Millisecond

func (c *carelessClient) run(load floodLoad, tally *floodTally) {
	for {
		c.name = fmt.Sprint(load.name, "-", c.host.serial.Add(1))
		err := load.step(c)
		tally.add(outcomeOf(err), 1)
		if err != nil {
			c.led = nil
			time.Sleep(carelessBackoff)
		}
	}
}

// connect returns a new connection on which a broker has answered.
func (c *carelessClient) connect(broker int32) (*rawConn, error) {
	h := c.host
	if broker < 1 || int(broker) > len(h.Ports) {
		return nil, kerr.BrokerNotAvailable
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(h.Address)}, Deadline: time.Now().Add(h.Patience)}
	conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", h.Ports[broker-1]))
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetLinger(0) // or closed connections would use up the ports
	raw := &rawConn{conn: conn, clientID: c.name, deadline: dialer.Deadline}
	if h.tls == nil {
		err = raw.request(&kmsg.ApiVersionsRequest{}, nil)
	} else {
		raw.conn = tls.Client(conn, h.tls)
		err = c.logIn(raw)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return raw, nil
}

func (c *carelessClient) logIn(raw *rawConn) error {
	if err := raw.request(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-512"}, nil); err != nil {
		return err
	}
	conversation := c.host.scram.NewConversation()
	var a kmsg.SASLAuthenticateResponse
	for {
		text, err := conversation.Step(string(a.SASLAuthBytes))
		if err != nil || conversation.Done() {
			return err
		}
		err = raw.request(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(text)}, &a)
		if err := cmp.Or(err, kerr.ErrorForCode(a.ErrorCode)); err != nil {
			return err
		}
	}
}

// request sends a request to a broker, on a connection that stays open unless it fails.
func (c *carelessClient) request(broker int32, q kmsg.Request, a kmsg.Response) (err error) {
	if c.conns[broker] == nil {
		if c.conns[broker], err = c.connect(broker); err != nil {
			return err
		}
	}
	raw := c.conns[broker]
	raw.clientID = c.name
	raw.deadline = time.Now().Add(c.host.Patience)
	if err = raw.request(q, a); err != nil {
		raw.conn.Close()
		delete(c.conns, broker)
	}
	return err
}

// The types of keys in FindCoordinator.
const groupKey, transactionKey = 0, 1

func (c *carelessClient) requestCoordinator(keyType int8, key string, q kmsg.Request, a kmsg.Response) error {
	var found kmsg.FindCoordinatorResponse
	err := c.request(c.home, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: key, CoordinatorType: keyType}, &found)
	if err := cmp.Or(err, kerr.ErrorForCode(found.ErrorCode)); err != nil {
		return err
	}
	return c.request(found.NodeID, q, a)
}

// findLed sets c.led, unless it is known.
func (c *carelessClient) findLed() error {
	if c.led != nil {
		return nil
	}
	var a kmsg.MetadataResponse
	if err := c.request(c.home, &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new(floodTopic)}}}, &a); err != nil {
		return err
	}
	for _, p := range a.Topics[0].Partitions {
		if p.Leader == c.home {
			c.led = append(c.led, p.Partition)
		}
	}
	if c.led == nil {
		return kerr.LeaderNotAvailable
	}
	return nil
}
