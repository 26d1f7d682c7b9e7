name: soaking-robot-returns
about: >-
  A robot shuts down during the soak of the last wave, and is back less than a second before the wave
  passes without it.
seed: 494
duration: 35m
until_stable: true
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop, radio: wifi}
  - {name: second, radio: lte}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 64KiB}
  - {version: "1.0", component: nav, size: 8KiB}
  - {version: "1.1", component: nav, size: 8KiB}
story:
  - after: joined + 5s
    by: second
    timeout: 45s
    ship:
      version: nav/1.1
      waves: [50%, 100%]
      soak: 2s
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 2m
      prefetch: stage
  - after: done nav/1.1
    timeout: 45s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 20s
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 2m
      prefetch: all
faults:
  - {at: 15s, pick: phase=staged, restart: {}}
  - when: done 1.1 + 1s
    timeout: 2m
    pick: robots but leader
    spread: 10s
    restart: {down: 1s, program_first: 500ms}
  - {at: 45s, for: 3s, pick: laptop, disk_full: {free: 1GiB, inodes: 5}}
  - {when: staged nav/1.1 + 1s, timeout: 2m, for: 40s, pick: leader, disk_full: {}}
