package logs

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/model"
)

func TestPagesShowNoPartOfASecret(t *testing.T) {
	long := strings.Repeat("0123456789", rawLineBytes/8)
	p := newPrinter(t)
	q := model.LogsRequest{Lines: 10}
	printAndRead := func(text string) []string {
		p.print(text)
		require.NoError(t, os.Chtimes(p.path, time.Time{}, time.Unix(1, 0))) // an incomplete line is due
		a := Read(t.Context(), &q, []Stream{{Name: "app", Source: file(p.path), Secrets: redact.New("correct horse", long)}})
		q.Cursors = a.Cursors()
		return texts(a.Logs[0])
	}
	require.Equal(t, []string{"[redacted]", "PW=[redacted]", "KEY=[redacted] [cut]", "this is correct", "PW=[redacted]"},
		printAndRead("horse\nPW=correct horse\nKEY="+long+"\nthis is correct\nPW=correct"))
	require.Equal(t, []string{"[redacted]", "horse riding"}, printAndRead(" horse\nhorse riding\n"))
}
