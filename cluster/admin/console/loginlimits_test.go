package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

func TestGuessesAtTheLoginFormAreSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Console{logins: loginLimits{running: make(turns, maxLogins)}}
		begin := time.Now()
		for i := range 35 {
			r := httptest.NewRequest(http.MethodPost, "/login", nil)
			r.PostForm = url.Values{"user": {"alice"}, "password": {fmt.Sprint(i)}}
			_, _ = c.authenticateForm(r) // it fails, since there is no entrance
		}
		if got := time.Since(begin); got != time.Minute {
			t.Errorf("35 guesses took %v on the bubble's clock, want a minute", got)
		}
	})
}
