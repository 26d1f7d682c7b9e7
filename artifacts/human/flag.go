package human

import "time"

// A Flag is a duration on a command line. (*Flag)(&timeout) implements the Value interface of
// packages flag and pflag.
type Flag time.Duration

// Set parses s with Duration.
func (f *Flag) Set(s string) error {
	d, err := Duration(s)
	if err == nil {
		*f = Flag(d)
	}
	return err
}

// String returns the duration in Go's notation. It returns "0" for zero, so that usage texts show
// no default.
func (f *Flag) String() string {
	if *f == 0 {
		return "0"
	}
	return time.Duration(*f).String()
}

// Type returns the name of the type for usage texts.
func (f *Flag) Type() string { return "duration" }
