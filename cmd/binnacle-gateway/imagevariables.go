package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// This file has the variables by which an image sets what run does under any entry point.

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
