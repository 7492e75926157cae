package pipe

import (
	"os"
	"time"
)

func isLocalSocket(*os.File) bool { return false }

func pause(length time.Duration) { time.Sleep(length) }

// write returns when the reader has taken the bytes, which is what flushing a pipe means on Windows.
func write(file *os.File, p []byte) (int, error) {
	_, err := file.Write(p)
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func (*Writer) unread() (int64, error) { return 0, nil }
