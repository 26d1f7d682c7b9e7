name: disk-full-at-the-switch
about: >-
  The disk fills just before a robot moves the link of its settings. The robot must repeat the switch,
  and must not commit settings that are not linked.
seed: 1286
duration: 35m
until_stable: true
world: {control: 64KiB}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
base: {count: 1}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, rejects: NEW}
  - {version: "1.1", size: 8KiB, behaviour: wrong-platform, requires: NEW}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
  - version: "3"
    component: fleet-config
    settings: [{name: ID, value: fleet}, {name: NEW, value: "1"}]
story:
  - after: joined + 20s
    timeout: 45s
    ship:
      version: fleet-config/1
      brief: true
      waves: [50%, 100%]
      first: cart-5
      soak: 20s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      on_wave_fail: revert
  - {after: done fleet-config/1, timeout: 45s, rollback: {only: cart-5}}
  - {after: leader + 40s, timeout: 45s, retry: robots}
  - {after: started fleet-config/1, timeout: 45s, renew: present}
  - after: done fleet-config/1
    timeout: 45s
    ship:
      version: "1.1"
      with_config: fleet-config/3
      brief: true
      waves: [50%, 100%]
      first: cart-3
      soak: 2s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      on_wave_fail: revert
faults:
  - from: 15s
    every: 25s
    jitter: 5s
    times: 8
    for: 3s
    pick: leader
    loss: {rate: 10%, burst: 5}
  - from: 15s
    every: 25s
    jitter: 5s
    times: 3
    for: 15s
    pick: majority of voters
    loss: {rate: 30%, burst: 5, direction: out}
  - from: 40s
    every: 25s
    jitter: 5s
    times: 3
    for: 15s
    pick: voters
    spread: 10s
    slow_cpu: {factor: 2}
  - {from: 40s, every: 25s, times: 8, for: 15s, pick: all, disk_full: {free: 16KiB}}
  - {from: 40s, every: 25s, jitter: 5s, times: 3, for: 3s, pick: phase=staged, stop_program: {}}
