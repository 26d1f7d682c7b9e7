// Package terminaltest is a terminal for tests on Linux: an emulator on a pseudo terminal, whose screen
// is read and whose keys are pressed as a person would.
package terminaltest
