package enroll

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnExplanationReplacesTheLogMessage(t *testing.T) {
	const want = "the operator's node at 10.0.0.1:7947 refuses the connection"
	var reported []string
	j := newJoinLog(func(format string, args ...any) { reported = append(reported, fmt.Sprintf(format, args...)) })
	slog.New(j).Warn("not reached, trying again", "err", errors.New("open /starling/join/1 to becae302"), "explanation", want)
	require.Equal(t, []string{"  " + want}, reported)
	require.Equal(t, want, j.cause())
}

func TestJoinWarningsArePrintedOnce(t *testing.T) {
	var reported []string
	j := newJoinLog(func(format string, args ...any) { reported = append(reported, fmt.Sprintf(format, args...)) })
	log := slog.New(j).With("node", 1)
	log.Info("listening")
	log.Warn("not reached, trying again", "err", errors.New("refused"), "next", "switch it on")
	log.Warn("not reached, trying again", "err", errors.New("refused"), "next", "switch it on")
	log.Warn("not reached, trying again", "err", errors.New("no route"))
	log.Warn("other timers", "profile", "lan")
	require.Equal(t, []string{"  not reached, trying again: refused", "  hint: switch it on", "  not reached, trying again: no route"}, reported)
	j.mute()
	log.Error("going")
	require.Len(t, reported, 3)
	require.Equal(t, "not reached, trying again: no route", j.cause())
}
