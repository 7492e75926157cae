package listen

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/pires/go-proxyproto"
)

const (
	maxProxyLineBytes   = 107     // of version 1, by the protocol
	maxProxyHeaderBytes = 4 << 10 // of version 2, with the fields that load balancers add
	proxyHeadBytes      = 16      // of version 2: the signature, the command, the family and the length
)

var errNoProxyHeader = errors.New("the peer is in proxy.protocol.addresses, and sends no header of the PROXY protocol: turn the protocol on in the load balancer, or take its address out of the setting")

const unexpectedProxyHeader = "the peer sends a header of the PROXY protocol; if it is your load balancer, add its address to proxy.protocol.addresses"

// beginsProxyHeader reports whether the first four or five bytes of a connection are those of a header.
func beginsProxyHeader(first []byte) bool {
	return bytes.HasPrefix(proxyproto.SIGV1, first) || bytes.HasPrefix(proxyproto.SIGV2, first)
}

// readProxyHeader reads a header of the PROXY protocol, of version 1 or 2, and returns the client's
// address. That is the peer's own if the header names no client. It reads no byte behind the header.
func readProxyHeader(c net.Conn) (net.Addr, error) {
	raw, err := readProxyBytes(c)
	if err != nil {
		return nil, err
	}
	h, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(raw), len(raw)))
	if err != nil {
		return nil, fmt.Errorf("the header of the PROXY protocol is malformed: %w", err)
	}
	if source, ok := h.SourceAddr.(*net.TCPAddr); ok && h.Command.IsProxy() {
		return source, nil
	}
	return c.RemoteAddr(), nil
}

func readProxyBytes(r io.Reader) (raw []byte, err error) {
	read := func(n int) {
		raw = append(raw, make([]byte, n)...)
		_, err = io.ReadFull(r, raw[len(raw)-n:])
	}
	if read(len(proxyproto.SIGV1)); err != nil {
		return nil, err
	}
	switch {
	case bytes.Equal(raw, proxyproto.SIGV1):
		for err == nil && raw[len(raw)-1] != '\n' && len(raw) < maxProxyLineBytes {
			read(1)
		}
		return raw, err
	case !bytes.HasPrefix(proxyproto.SIGV2, raw):
		return nil, errNoProxyHeader
	}
	if read(proxyHeadBytes - len(raw)); err != nil {
		return nil, err
	}
	length := int(binary.BigEndian.Uint16(raw[proxyHeadBytes-2:]))
	if length > maxProxyHeaderBytes {
		return nil, fmt.Errorf("the header of the PROXY protocol has %d bytes; at most %d are allowed", length, maxProxyHeaderBytes)
	}
	read(length)
	return raw, err
}
