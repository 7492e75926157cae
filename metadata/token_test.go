package metadata

import (
	"encoding/hex"
	"testing"
)

// The encoding of tokens is that of FORMAT.md. A newer kraftgo must be able to read the tokens that
// an earlier version wrote.
func TestTokensKeepTheirEncoding(t *testing.T) {
	// Each text has the type, the version, the length of the body, and the fields. The lengths of
	// the body and of each string and list are written plus one.
	token := &DelegationToken{ID: "id", Owner: Principal{"User", "o"}, Requester: Principal{"User", "r"}, Renewers: []Principal{{"User", "n"}}, IssuedAt: 1, ExpiresAt: 2, MaxExpiresAt: 3}
	for _, c := range []struct {
		record Record
		want   string
	}{
		{token, "0014" + "00" + "32" + "036964" + "0555736572" + "026f" + "0555736572" + "0272" + "02" + "0555736572" + "026e" +
			"0000000000000001" + "0000000000000002" + "0000000000000003"},
		{&RemoveDelegationToken{ID: "id"}, "0015" + "00" + "04" + "036964"},
	} {
		if got := hex.EncodeToString(AppendRecord(nil, c.record)); got != c.want {
			t.Errorf("%T is encoded as %s, want %s", c.record, got, c.want)
		}
	}
}

func TestATokenExpiresAfterItsTime(t *testing.T) {
	token := &DelegationToken{ExpiresAt: 5, MaxExpiresAt: 5}
	if token.HasExpired(5) || !token.HasExpired(6) {
		t.Errorf("token with ExpiresAt 5: HasExpired(5) is %t and HasExpired(6) is %t, want false and true", token.HasExpired(5), token.HasExpired(6))
	}
}
