package httpauth

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func TestAFloodOfGuessesIsTurnedAwayAndFillsNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const guesses = 200
		var log strings.Builder
		d := &Authenticator{Log: slog.New(slog.NewTextHandler(&log, nil))}
		refusals := make(chan *Refusal)
		for i := range guesses {
			r := httptest.NewRequest(http.MethodGet, "https://localhost/", nil)
			r.SetBasicAuth("alice", fmt.Sprint(i))
			go func() {
				_, refusal := d.Login(r)
				refusals <- refusal
			}()
		}
		byStatus := map[int]int{}
		for range guesses {
			byStatus[(<-refusals).Status]++
		}
		if lines := strings.Count(log.String(), "\n"); byStatus[http.StatusTooManyRequests] < guesses-10 || lines > guesses/2 {
			t.Errorf("got the statuses %v and %d lines in the log; want 429 for all but ten, and few lines", byStatus, lines)
		}
	})
}
