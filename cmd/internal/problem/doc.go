// Package problem creates the errors that commands report, and maps other errors to them.
package problem
