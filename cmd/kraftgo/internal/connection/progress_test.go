package connection

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheTimeLimitCountsFromTheLastResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hasNotice := make(chan bool, 1)
		s := &Session{responses: &responseHook{}, notice: time.AfterFunc(noticeDelay, func() { hasNotice <- true })}
		defer s.followProgress(t.Context())()
		request, cancel := context.WithTimeout(s.Ctx, time.Hour)
		defer cancel()
		answerFor := func(duration time.Duration, err error) {
			for range duration / time.Second {
				time.Sleep(time.Second)
				s.responses.OnBrokerRead(kgo.BrokerMetadata{}, 0, 0, 0, 0, err)
			}
			synctest.Wait()
		}
		if answerFor(3*RequestTimeout, nil); request.Err() != nil || len(hasNotice) > 0 {
			t.Fatalf("while responses come, the error is %v, with %d notices; want neither", request.Err(), len(hasNotice))
		}
		if answerFor(RequestTimeout+time.Second, io.EOF); !errors.Is(request.Err(), context.DeadlineExceeded) || len(hasNotice) == 0 {
			t.Fatalf("while reads fail, the error is %v, with %d notices; want a timeout and a notice", request.Err(), len(hasNotice))
		}
	})
}
