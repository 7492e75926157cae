package subjects

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"testing"
)

func TestPreloadReadsTheWantedSubjectsInPages(t *testing.T) {
	var all []Subject
	for i := range 3000 {
		all = append(all, Subject{Name: fmt.Sprintf("%04d", i), Versions: []ShortVersion{{Number: 1, IsDeleted: true}, {Number: 2}, {Number: 3}}})
	}
	for name, c := range map[string]struct {
		isWanted                        func(string) bool
		largest, wantRequests, wantSent int
	}{
		"all":           {func(string) bool { return true }, 1000, 6, 6000},
		"two far apart": {func(name string) bool { return name == "0007" || name == "2900" }, 1000, 2, 4},
		"large schemas": {func(string) bool { return true }, 300, 2 + 24, 6000},
	} {
		requests, sent := 0, 0
		registry := Transport(func(_ context.Context, _, address string, _ []byte) (int, []byte, error) {
			requests++
			u, _ := url.Parse(address)
			limit, _ := strconv.Atoi(u.Query().Get("limit"))
			if limit > c.largest {
				body, err := json.Marshal(Error{Code: CodeTooLarge})
				return http.StatusUnprocessableEntity, body, err
			}
			var page []Version
			for _, s := range all {
				for _, v := range s.Live() {
					if s.Name > u.Query().Get("after") && len(page) < limit {
						page = append(page, Version{Subject: s.Name, Number: v.Number})
					}
				}
			}
			sent += len(page)
			body, err := json.Marshal(page)
			return http.StatusOK, body, err
		}).Client().Preload(t.Context(), all, c.isWanted)
		for _, s := range all {
			if _, ok := registry.Preloaded(s.Name, 3); c.isWanted(s.Name) && !ok {
				t.Fatalf("%s: version 3 of subject %s is missing", name, s.Name)
			}
		}
		if requests != c.wantRequests || sent != c.wantSent {
			t.Errorf("%s: got %d requests with %d versions, want %d with %d", name, requests, sent, c.wantRequests, c.wantSent)
		}
	}
}
