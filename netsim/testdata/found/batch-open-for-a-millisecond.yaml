name: batch-open-for-a-millisecond
about: >-
  The batch of the settings opens during the rollback of a program, and the order shows it for a millisecond.
  The robot switches to that pair, which was rolled out to it.
seed: 916
duration: 35m
until_stable: true
world: {inner_addresses: true}
fleet:
  - {name: cart, count: 6, model: mk1, labels: {zone: a}}
  - {name: newcomer, model: mk1, labels: {zone: a}, late: true}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
  - version: "2"
    component: fleet-config
    settings: [{name: ID, value: "{n}"}, {name: SPEED, value: "2", labels: {model: mk1}}]
story:
  - at: 7m
    timeout: 45s
    ship:
      version: fleet-config/1
      brief: true
      waves: [20%, 50%, 100%]
      soak: 20s
      final_soak: 30s
      batch: 2
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      prefetch: all
  - after: canary fleet-config/1
    timeout: 45s
    ship:
      version: "1.1"
      brief: true
      waves: [100%]
      soak: 2s
      batch: 2
      min_healthy: 15s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      prefetch: stage
  - after: wave 1.1
    timeout: 45s
    ship:
      version: fleet-config/2
      brief: true
      waves: [50%, 100%]
      soak: 2s
      batch: 1
      min_healthy: 2s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      prefetch: all
  - {after: wave fleet-config/2, timeout: 45s, rollback: {reason: wrong}}
  - after: trial fleet-config/2
    timeout: 45s
    ship:
      version: "1.2"
      brief: true
      waves: [50%, 100%]
      batch: 2
      min_healthy: 2s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      prefetch: stage
  - {after: held 1.2, timeout: 45s, resume: approved}
  - {after: started 1.2 + 1s, timeout: 45s, invite: {groups: newcomer}}
faults:
  - {at: 45s, for: 8m, pick: cart-1, switch_off: {}}
  - {when: armed 1.1 + 1s, timeout: 8m, pick: leader, crash: {}}
