name: lone-voter-adds-a-component
about: A voter that runs a program needs another voter to permit the first install of a second one.
seed: 101134
duration: 35m
until_stable: true
fleet:
  - {name: cart, count: 6, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 300KiB}
  - {version: "1.0", component: nav, size: 8KiB}
  - {version: "1.1", component: nav, size: 8KiB}
story:
  - after: joined + 5s
    timeout: 45s
    ship: {version: "1.1", waves: [50%, 100%], soak: 2s, install_deadline: 2m, max_rate: 32KiB}
  - {after: committed 1.1 + 5s, timeout: 45s, rollback: {only: cart-6}}
  - after: done 1.1
    timeout: 45s
    ship: {version: nav/1.1, waves: [50%, 100%], soak: 20s, install_deadline: 2m, only_when: idle}
  - {after: held nav/1.1, timeout: 45s, resume: approved}
  - after: done nav/1.1
    timeout: 45s
    ship: {version: "1.2", waves: [20%, 50%, 100%], install_deadline: 30s, max_rate: 32KiB}
  - {after: trial 1.2 + 1s, timeout: 45s, halt: check}
  - {after: leader + 2s, timeout: 45s, clear: checked}
faults:
  - {at: 45s, for: 3s, partition: {groups: [robots but leader]}}
  - {when: joined, timeout: 2m, pick: random 1 of followers, crash: {}}
  - {when: canary 1.2, timeout: 2m, pick: voters, crash: {restart: 1m30s}}
  - {when: wave 1.2, timeout: 2m, for: 15s, pick: cart-2, bad_write: {kind: torn, rate: 20%}}
  - {at: 5s, for: 3m, pick: cart, shifts: {length: 1m, gap: 10s, silent: true}}
