#!/bin/sh
# Runs in a virtual machine that is laptop and robot at once, and says what became of programs that take too much.
set -eu
trap '[ $? = 0 ] || journalctl --no-pager --lines 80' EXIT
cd /root
export HOME=/root STARLING_PASSPHRASE="correct horse"
laptop() { STARLING_HOME=/root/laptop starling "$@"; }
fail() { echo "FAILED: $1" && exit 1; }
await() { until "$@" >/dev/null 2>&1; do sleep 2; done; }
lists() { laptop node ls | grep -E "$1"; }
ship() { laptop ship "$@" --yes --quick --soak 1s --wave-soak 0s --final-soak 0s --min-healthy 2m --waves 100%; }
program() { printf '#!/bin/sh\n%s\n' "$1" >build/run && chmod +x build/run; }

# By default, the emulated machine thrashes for minutes before the kernel kills a process, and systemd's
# watchdogs restart Starling's services meanwhile.
echo y >/sys/kernel/mm/lru_gen/enabled
echo 5000 >/sys/kernel/mm/lru_gen/min_ttl_ms

mkdir -p build /etc/starling
printf 'dir: /var/lib/starling\ncomponents: {app: {min_healthy: 1s}}\n' >/etc/starling/robot.yaml
laptop init orchard --listen 127.0.0.1:0
laptop agent 2>agent.log &
await laptop node ls
program 'exec sleep infinity'
ship ./build --version 1
laptop invite
starling join invite.json --service --adopt none
laptop bootstrap --voters 1 --yes
await lists ' 1 +committed'
node=$(pgrep --exact starlingd)

version=1
# tried WHAT SETTINGS PATH [FLAGS]
tried() {
  what=$1 version=$((version + 1))
  echo "$2" >settings.yaml
  shift 2
  if ship "$@" --settings settings.yaml --version $version; then fail "the rollout succeeded"; fi
  await lists ' 1 +reverted'
  await pgrep --full '^sleep infinity'
  [ "$(pgrep --exact starlingd)" = "$node" ] || fail "the services were the processes $node, and are now: $(pgrep --list-full --exact starlingd)"
  echo "RESULT $what: $(starling status --json --addr unix:/var/lib/starling/api.sock | grep -o '"last_exit": *"[^"]*')"
}
program 'exec tail /dev/zero'
tried 'all memory' '' ./build
program 'exec dd if=/dev/zero of=/dev/null bs=100M count=1'
tried 'more than its limit' 'limits: {memory: 32MiB}' ./build
program 'for i in $(seq 50); do sleep 600 & done'
tried 'too many tasks' 'limits: {tasks: 10}' ./build
program 'true </dev/kmsg && head -c1 /dev/nvme0n1'
tried 'another device' 'devices: [/dev/kms*]' ./build
printf '[storage]\ndriver = "vfs"\ngraphroot = "/var/lib/containers/storage"\nrunroot = "/run/containers"\n' >/etc/containers/storage.conf # no modules
tar -C /usr -c bin/busybox | podman import - nav && podman save nav >nav.tar
tried 'a container above its limit' 'limits: {memory: 32MiB, cpu: 50%, tasks: 50}' nav.tar --driver container --run '/bin/busybox dd if=/dev/zero of=/dev/null bs=100M count=1'
