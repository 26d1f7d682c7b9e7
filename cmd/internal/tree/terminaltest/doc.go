// Package terminaltest provides a terminal emulator on a pseudo-terminal for tests on Linux. Tests
// read its screen and press its keys like a user.
package terminaltest
