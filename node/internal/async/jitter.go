package async

import (
	"math/rand/v2"
	"time"
)

// Jitter returns a random duration within ±50% of d, so that robots that started together do not
// act at the same time.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }
