//go:build planted

package planted

import "os"

var name = os.Getenv(Env)

// Is reports whether the named bug is enabled.
func Is(bug string) bool { return bug == name }
