package recordcmd

import (
	"encoding/binary"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dialFake returns a connection whose requests a function answers. It is for what a real node cannot be made to do at a
// chosen moment.
func dialFake(respond func(kmsg.Request) kmsg.Response) net.Conn {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		for {
			var size uint32
			if binary.Read(far, binary.BigEndian, &size) != nil {
				return
			}
			r := kbin.Reader{Src: make([]byte, size)}
			if _, err := io.ReadFull(far, r.Src); err != nil {
				return
			}
			request := kmsg.RequestForKey(r.Int16())
			request.SetVersion(r.Int16())
			body := kbin.AppendInt32(nil, r.Int32()) // the correlation id
			r.NullableString()                       // the client's id
			if request.IsFlexible() {
				kmsg.SkipTags(&r)
			}
			if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
				body = append(body, 0)
			}
			if request.ReadFrom(r.Src) != nil {
				return
			}
			response := respond(request)
			response.SetVersion(request.GetVersion())
			far.Write(kbin.AppendBytes(nil, response.AppendTo(body)))
		}
	}()
	return near
}
