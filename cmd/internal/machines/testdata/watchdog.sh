#!/bin/sh
# Runs at each boot of a virtual machine that is laptop and robot at once, and says what became of a program that hangs it.
set -eu
cd /root
export HOME=/root STARLING_PASSPHRASE="correct horse"
laptop() { STARLING_HOME=/root/laptop starling "$@"; }
await() { until "$@" >/dev/null 2>&1; do sleep 2; done; }
lists() { laptop node ls | grep -E "$1"; }
ship() {
  printf '#!/bin/sh\n%s\n' "$2" >build/run && chmod +x build/run && sync
  laptop ship ./build --version "$1" --yes --quick --min-healthy 2m --detach
}

for module in watchdog softdog; do busybox insmod /lib/modules/*/kernel/drivers/watchdog/$module.ko; done
if [ -e resets ]; then
  echo >>resets && sync
  systemctl daemon-reload # a board's watchdog is there before systemd
  systemctl start starlingd
  await pgrep --full '^sleep infinity'
  laptop agent 2>agent.log &
  await lists ' 1 +reverted'
  echo "RESULT after $(wc -l <resets) resets: $(lists reverted)"
  exit
fi
: >resets
mkdir -p build /etc/starling
printf 'dir: /var/lib/starling\ncomponents: {app: {min_healthy: 1s}}\n' >/etc/starling/robot.yaml
laptop init orchard --listen 127.0.0.1:0
laptop agent 2>agent.log &
await laptop node ls
ship 1 'exec sleep infinity'
laptop invite
starling join invite.json --service --adopt none --watchdog 20s
laptop bootstrap --voters 1 --yes
await lists ' 1 +committed'
ship 2 'echo -1 >/proc/sys/kernel/sched_rt_runtime_us; exec chrt --fifo 99 sh -c "while :; do :; done"'
sleep 600
