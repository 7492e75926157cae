//go:build linux || darwin

package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func sendDueTimer(t *testing.T, sh *commandtest.Shell, topic, value string) {
	t.Helper()
	sh.Must(t, value+"\n", "produce", topic, "--header", "kraftgo.deliver.after.ms=0")
}

func alterScheduleState(t *testing.T, sh *commandtest.Shell, topic, state string) {
	t.Helper()
	sh.Must(t, "", "topic", "alter", topic, "--config", "kraftgo.schedule.state="+state)
}

// wantDeliveredOnce checks all that schedule.TARGET has delivered. Timers leave by their due times, so a
// repeated one would come before the last one, which this function adds.
func wantDeliveredOnce(t *testing.T, sh *commandtest.Shell, target, want, last string) {
	t.Helper()
	sendDueTimer(t, sh, "schedule."+target, last)
	sh.WaitForOutput(t, last, "consume", target, "--from", "start", "--until", "end")
	wantAll(t, sh, target, want+last+"\n")
}

// markWithTimers makes the point "then", in which one timer is delivered, one is overdue, and one is due tomorrow.
func markWithTimers(t *testing.T, sh *commandtest.Shell) {
	t.Helper()
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1")
	sh.Must(t, "", "topic", "create", "schedule.orders", "--config", "kraftgo.schedule.target=orders")
	sh.WaitForTopic(t, "schedule.orders")
	wantDeliveredOnce(t, sh, "orders", "", "delivered")
	// This holds the next timer back, and leaves the topic active.
	sh.Must(t, "", "config", "set", "brokers", "cluster.restore.paused=true")
	sh.WaitForAgreement(t)
	sendDueTimer(t, sh, "schedule.orders", "overdue")
	sh.Must(t, "tomorrow\n", "produce", "schedule.orders", "--header", "kraftgo.deliver.after.ms=86400000")
	sh.Must(t, "", "bucket", "mark", "then")
	sh.Must(t, "", "config", "unset", "brokers", "cluster.restore.paused")
}

func TestRestoredScheduleTopicIsPausedAndDeliversEachTimerOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	startBackedUp(t, sh, commandtest.NewBackup(t), 1)
	markWithTimers(t, sh)
	wantDeliveredOnce(t, sh, "orders", "delivered\noverdue\n", "later")

	const restore = "topic restore schedule.orders --point then "
	sh.Ends(t, 2, "", restore+"--as copy", "must begin with")
	sh.Ends(t, 2, "", restore+"--as schedule.copy --config kraftgo.schedule.delay.ms=1000", "would change when the restored timers are due")
	sh.Ends(t, 2, "", "topic restore orders --as schedule.copy --config kraftgo.schedule.target=orders", "was no schedule topic")
	sh.Ends(t, 0, "", restore+"--as schedule.copy --config kraftgo.schedule.target=copy",
		"'kraftgo topic alter schedule.copy --config kraftgo.schedule.state=active' lets it deliver to copy", "delivered or canceled after that point")
	sh.WaitForOutput(t, "kraftgo.schedule.state=paused", "topic", "describe", "schedule.copy")
	sh.Ends(t, 0, "", "topic restore orders --point then --as copy", "the schedule topic schedule.copy has this target")
	sh.WaitForTopic(t, "copy")
	alterScheduleState(t, sh, "schedule.copy", "active")
	wantDeliveredOnce(t, sh, "copy", "delivered\noverdue\n", "own")

	wantDeliveredOnce(t, sh, "orders", "delivered\noverdue\nlater\n", "unconfirmed")
	sh.Must(t, "", "topic", "delete", "schedule.orders")
	sh.Must(t, "", "topic", "delete", "orders")
	sh.Must(t, "", "topic", "undelete", "orders")
	sh.Ends(t, 0, "", "topic undelete schedule.orders", "the schedule topic is paused")
	sh.WaitForTopic(t, "schedule.orders")
	alterScheduleState(t, sh, "schedule.orders", "active")
	wantDeliveredOnce(t, sh, "orders", "delivered\noverdue\nlater\nunconfirmed\n", "undeleted")
}

func TestRestoredClusterDeliversTheTimersOfItsTopicsOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	startBackedUp(t, sh, b, 1)
	sh.Must(t, "", "topic", "create", "other")
	sh.Must(t, "", "topic", "create", "schedule.other", "--config", "kraftgo.schedule.target=other")
	markWithTimers(t, sh)

	restored := sh.Start(t, b.Node("init", t.TempDir(), "--restore", b.Dir, "--point", "then", "--topics", "orders")...)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", commandtest.ReadReady(t, restored)["client"])
	restored.WaitForStderr(t, "schedule topics are restored without their timers")
	wantAll(t, sh, "orders", "delivered\n")
	sh.Must(t, "", "config", "unset", "brokers", "cluster.restore.paused")
	wantDeliveredOnce(t, sh, "orders", "delivered\noverdue\n", "restored")
}
