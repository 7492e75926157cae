package listen

import "golang.org/x/sys/unix"

// macOS reports POLLHUP as soon as the other side has closed its end, also before unread bytes.
const hangUpEvent = unix.POLLHUP

func unreadBytes(fd int) (int, error) { return unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NREAD) }

func readTCPBytes(fd int) tcpBytes {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return tcpBytes{}
	}
	// There is no count of acknowledged bytes. The sent ones also stop when the client's window is full.
	return tcpBytes{acked: info.Txbytes, received: info.Rxbytes}
}
