package gossip

import (
	"context"
	stdlog "log"
	"log/slog"
	"strings"
	"sync/atomic"

	"golang.org/x/time/rate"
)

const (
	// logPerSecond and logBurst rate-limit memberlist's log above debug level, because every
	// foreign packet produces a line.
	logPerSecond = 1
	logBurst     = 20
)

// A bridge adapts memberlist's log to slog. memberlist writes lines such as "[WARN] memberlist:
// text", often under its lock. Its errors are usually just unreachable peers, so nothing is logged
// above warning level.
type bridge struct {
	log   *slog.Logger
	limit *rate.Limiter
	mute  atomic.Bool // set during shutdown
	// suspect is called with the name of a newly suspected member. memberlist reports suspicion
	// only through its log.
	suspect func(name string)
	count   *counters
}

func newBridge(log *slog.Logger, count *counters, suspect func(string)) *bridge {
	return &bridge{log: log, limit: rate.NewLimiter(logPerSecond, logBurst), suspect: suspect, count: count}
}

func (b *bridge) logger() *stdlog.Logger { return stdlog.New(b, "", 0) }

// Write implements io.Writer. Each call is one log line.
func (b *bridge) Write(line []byte) (int, error) {
	if b.mute.Load() {
		return len(line), nil
	}
	level, text := parseLine(string(line))
	if name, ok := suspected(text); ok {
		b.suspect(name)
	}
	ctx := context.Background()
	switch {
	case !b.log.Enabled(ctx, level):
	case level > slog.LevelDebug && !b.limit.Allow():
		b.count.linesSuppressed.Add(1)
	default:
		b.log.Log(ctx, level, "memberlist reports", "text", text)
	}
	return len(line), nil
}

// parseLine returns a line's level and its text without memberlist's prefixes.
func parseLine(line string) (slog.Level, string) {
	line = strings.TrimSpace(line)
	level := slog.LevelInfo
	if tag, rest, ok := strings.Cut(line, "] "); ok && strings.HasPrefix(tag, "[") {
		switch tag {
		case "[DEBUG", "[TRACE":
			level, line = slog.LevelDebug, rest
		case "[INFO":
			line = rest
		case "[WARN", "[ERR", "[ERROR":
			level, line = slog.LevelWarn, rest
		}
	}
	return level, strings.TrimPrefix(line, "memberlist: ")
}

// suspected extracts the member name from "Suspect 7 has failed, no acks received".
func suspected(text string) (string, bool) {
	rest, ok := strings.CutPrefix(text, "Suspect ")
	if !ok {
		return "", false
	}
	return strings.CutSuffix(rest, " has failed, no acks received")
}
