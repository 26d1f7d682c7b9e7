name: fallback-after-the-plan-expired
about: A program that falls back after its rollout has expired returns to its old values.
seed: 101654
duration: 35m
until_stable: true
fleet:
  - name: cart
    count: 5
    model: mk1
    labels: {zone: a}
    radio: lte
    up: 2Mbit/s
    down: 20Mbit/s
    device: {slow: 20, switch: 2s, boot: 20s}
base: {count: 2, radio: lte, up: 2Mbit/s, down: 20Mbit/s}
operators:
  - {name: laptop, radio: lte, start: 2s}
metrics:
  - {name: error_m, every: 2s}
releases:
  - {version: "1.0", size: 8KiB, rejects: NEW}
  - version: "1.1"
    size: 64KiB
    behaviour: slow-leak 30s
    requires: NEW
    changes: [{metric: error_m, times: 3}]
  - {version: "1.2", size: 300KiB}
  - {version: "1.0", component: nav, size: 8KiB}
  - {version: "1.1", component: nav, size: 300KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
  - version: "3"
    component: fleet-config
    settings: [{name: ID, value: fleet}, {name: NEW, value: "1"}]
story:
  - after: joined + 20s
    timeout: 45s
    ship:
      version: fleet-config/1
      max_failures: 2
      waves: [100%]
      soak: 20s
      batch: 2
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      expires: 20s
      on_canary_fail: hold
  - {after: armed fleet-config/1, timeout: 45s, revoke: cart-3}
  - after: done fleet-config/1
    timeout: 45s
    ship:
      version: nav/1.1
      max_failures_share: 30%
      waves: [100%]
      batch: 2
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      expires: 20s
      on_wave_fail: revert
  - after: done nav/1.1
    timeout: 45s
    ship:
      version: "1.1"
      with_config: fleet-config/3
      max_failures_share: 30%
      waves: [50%, 100%]
      soak: 2s
      metrics: error_m
      batch: 50%
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      expires: 1m
      on_canary_fail: hold
  - after: in-quarantine 1.1
    timeout: 45s
    ship:
      version: "1.2"
      max_failures: 2
      waves: [20%, 50%, 100%]
      soak: 2s
      metrics: error_m
      batch: 50%
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      expires: 20s
      on_wave_fail: revert
faults:
  - {when: wave 1.2 + 1s, timeout: 2m, for: 1m30s, pick: cart-1, mtu: {to: leader}}
  - {when: wave 1.2, timeout: 2m, pick: leader, power_cut: {restart: 1m30s}}
  - {when: trial 1.2, timeout: 2m, pick: canaries, power_cut: {restart: 30s, step: app/activated}}
  - when: joined
    timeout: 2m
    pick: random 1 of followers
    restart: {down: 30s, program_first: 500ms}
  - {when: armed 1.1, timeout: 2m, move_voters: {count: 2}}
