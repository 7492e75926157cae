package console_test

import (
	"net/http"
	"testing"
)

func TestARefusedWriteNamesTheMirror(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.startMirror()
	review := u.do("/change/produce?topic=copied", values("value", "v"))
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusUnprocessableEntity, "read-only copy that mirror old keeps")
}
