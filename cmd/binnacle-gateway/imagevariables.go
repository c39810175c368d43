package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// This file has the variables by which an image sets what the program does under any entry point.

const (
	runAsVariable      = "BINNACLE_RUN_AS"
	drainDelayVariable = "BINNACLE_DEFAULT_DRAIN_DELAY"
)

// leaveRoot changes a process of root to the user and group of runAsVariable, if that is set.
func leaveRoot() error {
	text := os.Getenv(runAsVariable)
	if text == "" {
		return nil
	}
	user, group, ok := parseUser(text)
	if !ok {
		return usageError{fmt.Errorf("%s=%q: want the numbers UID:GID, such as 1000:1000", runAsVariable, text)}
	}
	if os.Geteuid() != 0 {
		return nil
	}
	if out, ok := renderedByRoot(); ok {
		_ = os.Lchown(out, user, group) // If this fails, so does the rendering, which says why.
	}
	// The user comes last, because only root may change groups.
	err := syscall.Setgroups(nil)
	if err == nil {
		err = syscall.Setgid(group)
	}
	if err == nil {
		err = syscall.Setuid(user)
	}
	if err != nil {
		return fmt.Errorf("change from root to %s=%s: %w: start the container as that user, or with the capabilities SETUID and SETGID", runAsVariable, text, err)
	}
	return nil
}

// shareRendering lets the user of runAsVariable read what a check has rendered as root, as in a Dockerfile.
func shareRendering() error {
	out, ok := renderedByRoot()
	if !ok || os.Getenv(runAsVariable) == "" {
		return nil
	}
	return os.Chmod(out, 0o644)
}

// renderedByRoot returns the file of FC_OUT, if both it and this process belong to root.
func renderedByRoot() (path string, ok bool) {
	path = os.Getenv("FC_OUT")
	info, err := os.Lstat(path)
	if err != nil || os.Getenv("FC_ENABLE") == "" || os.Geteuid() != 0 {
		return "", false
	}
	return path, info.Mode().IsRegular() && info.Sys().(*syscall.Stat_t).Uid == 0
}

func parseUser(text string) (user, group int, ok bool) {
	first, second, _ := strings.Cut(text, ":")
	uid, uidErr := strconv.ParseUint(first, 10, 31)
	gid, gidErr := strconv.ParseUint(second, 10, 31)
	return int(uid), int(gid), uidErr == nil && gidErr == nil
}

// defaultDrainDelay returns the value of drainDelayVariable, or nil if that is not set.
func defaultDrainDelay() (*time.Duration, error) {
	text := os.Getenv(drainDelayVariable)
	if text == "" {
		return nil, nil
	}
	delay, err := time.ParseDuration(text)
	if err != nil || delay < 0 {
		return nil, usageError{fmt.Errorf("%s=%q: want a duration of 0 or more, such as 5s", drainDelayVariable, text)}
	}
	return &delay, nil
}
