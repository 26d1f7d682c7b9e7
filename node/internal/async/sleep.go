package async

import (
	"context"
	"math/rand/v2"
	"time"
)

// Jitter returns a random duration within ±50% of d, so that robots that started together do not
// act at the same time.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
