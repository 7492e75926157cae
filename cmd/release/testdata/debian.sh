# What an operator does with the Debian package, on a machine with systemd. The packages old.deb and
# new.deb are in this folder. The last line of the output is "done" if all went well.
set -eux

# The machine has a name and an address.
hostname broker1
printf '127.0.0.1 localhost\n10.77.0.1 broker1\n' > /etc/hosts
ip link add eth0 type veth peer name eth1
ip addr add 10.77.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up

# The service does not start before the operator has said how the node gets its cluster.
dpkg --install old.deb
test "$(stat -c '%a %G' /etc/kraftgo/kraftgo.properties)" = '640 kraftgo'
systemctl start kraftgo
test "$(systemctl is-active kraftgo)" = inactive

# The file of settings has the command that says it.
eval "$(sed -n "s/^# *\(echo 'CLUSTER=.*--secure.*\)/\1/p" /etc/kraftgo/kraftgo.properties)"
systemctl enable --now kraftgo
kraftgo node probe --wait 1m
export KRAFTGO_COMMAND_CONFIG=/var/lib/kraftgo/admin.properties
kraftgo topic create orders
seq 1000 | kraftgo produce orders

# An upgrade keeps the settings, and does not restart the node.
echo 'log.retention.hours=24' >> /etc/kraftgo/kraftgo.properties
process=$(pidof kraftgo)
dpkg --install new.deb
test "$(pidof kraftgo)" = "$process"
systemctl restart kraftgo
kraftgo node probe --restart --wait 1m
test "$(pidof kraftgo)" != "$process"
test "$(kraftgo consume orders --from start --until end | wc -l)" = 1000

# systemd starts a node again that has died.
kill -KILL "$(pidof kraftgo)"
kraftgo node probe --wait 1m

# Without the package, the data stays.
dpkg --remove kraftgo
test -z "$(pidof kraftgo)"
dpkg --install new.deb
systemctl start kraftgo
kraftgo node probe --wait 1m
test "$(kraftgo consume orders --from start --until end | wc -l)" = 1000

# After a purge, nothing is left.
dpkg --purge kraftgo
test -z "$(find / -xdev -name '*kraftgo*')"
echo done
