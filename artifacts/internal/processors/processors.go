// Package processors reports how many processors are available for parallel work.
package processors

import "runtime"

// All is the value of GOMAXPROCS at process start, which reflects the machine, container limits and
// the environment. Use it instead of runtime.GOMAXPROCS, which a node lowers while it is mostly
// idle.
var All = runtime.GOMAXPROCS(0)
