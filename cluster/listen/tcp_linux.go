package listen

import "golang.org/x/sys/unix"

const hangUpEvent = unix.POLLRDHUP

func unreadBytes(fd int) (int, error) { return unix.IoctlGetInt(fd, unix.SIOCINQ) }

func readTCPBytes(fd int) tcpBytes {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return tcpBytes{}
	}
	return tcpBytes{acked: info.Bytes_acked, received: info.Bytes_received}
}
