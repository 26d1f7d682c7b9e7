# Every key, and no default.
name: everything
about: "Every key of a scenario, with a value that is not its default."
seed: 18446744073709551615
duration: 3600s
to_the_end: true
until_stable: true
world:
  inner_addresses: true
  sites: [{name: yard, label: true}, {name: home, nat: true, rate: 5000kbit/s, round_trip: 80ms, mtu: 1420}]
  nat_timeout: 120s
  record_warnings: true
  area: [500, 400, 0]
  routing: star
  hub: base-1
  profile: mesh
  control: 600B
  voters: {count: 7, prefer: base}
  links:
    - {from: group=cart, to: base-1, latency: 5ms, jitter: 1ms, rate: 2000kbit/s, queue: 65536, loss: 0.5%, mtu: 1400, one_way: true}
fleet:
  - name: cart
    count: 5
    model: cart-a
    labels: {site: hall, role: carry}
    radio: wifi-mesh
    range: 120.5
    up: 8Mbit/s
    device: {hash: 100MiB, flash: 10MB, receive: 5MiB, switch: 3s, slow: 2, boot: 10s}
    place: {line: {from: [0, 0], to: [10, 0]}}
    mobility: {waypoints: [{at: 1m, to: [5, 5, 2]}, {at: 2m, to: [0, 0]}]}
  - {name: roam, count: 2, model: cart-b, place: {area: {from: [0, 0], to: [5, 5]}}, mobility: {random_waypoint: {speed: 2.5, pause: 3s}}}
  - {name: guard, count: 2, model: cart-b, place: {grid: {from: [0, 0], to: [9, 9], columns: 2}}, mobility: {patrol: {points: [[0, 0], [9, 9]], speed: 3}}}
  - {name: ring, place: {circle: {center: [1, 1], radius: 4}}, mobility: {trace: walks/ring.csv}}
  - {name: new, late: true, nat: true, metered: true, outbound_only: true}
base: {count: 2, per_site: true, range: 900, place: {at: [3, 3]}}
operators:
  - {name: north, radio: lte, range: 5, down: 50Mbit/s, start: 1s, at: [1, 2]}
  - {name: south, site: home}
  - {name: job, ci: true}
metrics: [{name: path_error_m, usual: 0.12, spread: 5%, noise: 20%, every: 30s}, {name: speed_mps}]
releases:
  - {version: "1.0", size: 2097152, installed: true, variants: [{model: cart-a, size: 3MiB, behaviour: ok}, {model: cart-b, behaviour: slow-leak 5m}]}
  - {version: "1.1", size: 2MiB, shared: 60.50%, behaviour: unhealthy-after 120s}
  - {version: "1.2", requires: ID, rejects: [KEY], behaviour: fails-on cart-b, changes: [{metric: path_error_m, times: 1.75, model: cart-a}, {metric: speed_mps, gone: true}, {metric: path_error_m, diverges: true}]}
  - {version: "9", component: nav}
  - {version: "10", component: nav, behaviour: fails-after-reboot}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}, {name: KEY, value: 007, labels: {site: hall}, component: nav, secret: true, behaviour: crash-after 3s}]}
story:
  - at: 10s
    by: south
    ship:
      version: "1.1"
      canary: 10%
      canary_min: 2
      metrics: [path_error_m, speed_mps=-10%]
      first: cart-1 cart-2
      together: roam-1 roam-2
      only: robots but group=ring
      replace: true
      canary_max_failures: 1
      max_failures: 2
      max_failures_share: 10%
      waves: [50.0%, 100%]
      soak: 20s
      wave_soak: 15s
      final_soak: 0s
      exposure: 60s
      batch: 3
      floors: [{label: role, value: carry, min_available: 3}]
      max_rate: 300KiB
      only_when: idle
      window: Mon-Fri 08:00-09:00 Europe/Berlin
      min_healthy: 6s
      healthy_deadline: 70s
      silence_deadline: 3m
      install_deadline: 4m
      prefetch: all
      expires: 24h
      lease: 10m
      on_operator_lost: hold
      on_silence: hold
      on_canary_fail: hold
      on_wave_fail: revert
      hold_after: wave
      sim: true
      hil: true
      waived: it rains
      despite_quarantine: true
      reason: "we know: why"
  - {publish: "1.2"}
  - {ship: {version: nav/10, with_config: fleet-config/1, brief: true}}
  - {after: canary 1.1 + 5s, pause: ""}
  - {resume: on}
  - {renew: still here}
  - {rollback: {to: "1.0", reason: no}}
  - {halt: stop}
  - {clear: go}
  - {leave: north}
  - {return: north}
  - {revoke: cart-5}
  - {skip: random 1 of canaries}
  - {retry: robots}
  - {label: {pick: cart-1, set: {role: ""}}}
  - {invite: {groups: [new], over: 30s}}
  - {genesis: {voters: 4}}
  - {voters: {pick: base}}
  - {rotate: yearly, stolen: true, timeout: 60s}
  - {withdraw: "1.2"}
  - {backup: south}
  - {restore: south}
  - {remove_operator: job}
  - {merge: north}
  - {repair: north}
  - {ship: {version: "1.2", tries: 3, brief: true}}
  - {ship: {version: "1.0", unchanged: true, brief: true}}
  - {add_key: nightly}
  - {remove_key: job, stolen: true}
  - {after: stable, rollback: {only: cart-1}}
faults:
  - {at: 60s, for: 60s, partition: {shares: [60%, 40%], one_way: true}}
  - {from: 0s, for: 1m, partition: {groups: [leader, cart-1 cart-2]}}
  - {at: 1m, for: 1m, partition: {x: [100]}}
  - {at: 1m, for: 1m, partition: {y: [10, 20]}}
  - {at: 1m, for: 1m, partition: {circle: {center: [0, 0], radius: 10}}}
  - {every: 2m, jitter: 10s, times: 3, for: 20s, pick: random 2, spread: 5s, draw: 7, clog: {to: voters, direction: in}}
  - {at: 1m, for: 1m, pick: 3, swizzle: {gap: 2s}}
  - {at: 1m, for: 1m, pick: 25% of robots, loss: {rate: 20%, burst: 8}}
  - {at: 1m, for: 1m, pick: robots but leader, bandwidth: {factor: 10%}}
  - {at: 1m, for: 1m, pick: model=cart-a, delay: {add: 200ms, jitter: 10ms}}
  - {at: 1m, for: 1m, pick: majority of voters, duplicate: {rate: 5%}}
  - {at: 1m, for: 1m, pick: all, reorder: {rate: 5%, by: 20ms}}
  - {at: 1m, for: 1m, pick: all, garble: {rate: 0.0001%}}
  - {at: 1m, for: 1m, pick: all, mtu: {bytes: 1KiB}}
  - {when: armed 1.1, timeout: 5m, pick: random 1 of phase=armed, crash: {restart: 10s, step: app/trial}}
  - {at: 1m, pick: all, power_cut: {restart: 0s, step: app/activated, torn: true}}
  - {at: 1m, pick: operator, restart: {down: 1m, program_first: 1s}}
  - {at: 1m, pick: roam, out_of_memory: {}}
  - {at: 1m, for: 1m, pick: guard, stop_program: {}}
  - {at: 1m, for: 1m, pick: guard, hold_lock: {}}
  - {at: 1m, pick: robots, new_address: {}}
  - {at: 1m, for: 1m, pick: north, relocate: {site: home}}
  - {at: 1m, for: 1m, uplink_down: {site: home}}
  - {at: 1m, for: 8192ms, pick: followers, pause: {}}
  - {at: 1m, for: 1m, pick: canaries, slow_cpu: {factor: 20}}
  - {at: 1m, for: 1m, pick: running=1.1, clock: {jump: -48h, drift_ppm: -50}}
  - {at: 1m, for: 1m, pick: cohort, disk_full: {free: 1, inodes: 50}}
  - {at: 1m, for: 1m, pick: cart-1, bad_write: {kind: torn, rate: 2%}}
  - {at: 1m, pick: cart-1, behave: {as: crash-after 3s, release: "1.1"}}
  - {from: 1m, pick: cart-1, lie: {how: corrupt, rate: 2%}}
  - {at: 1m, move_voters: {count: 2}}
  - {at: 1m, for: 1m, pick: robots, switch_off: {silent: true}}
  - {from: 1m, pick: cart, shifts: {size: 2, length: 2m, gap: 10s, silent: true}}
  - {at: 1m, for: 5m, pick: cart, shifts: {length: 2m, overlap: 10s}}
  - {at: 1m, pick: cart-1, move: {to: [5, 5], speed: 1}}
  - {at: 1m, pick: cart-1, move: {by: [5, 5, 0]}}
  - {at: 1m, race: [ship nav/10, rollback 1.1]}
expect:
  safety: all
  except: [one-order]
  converge_within: 50m
  active: [nav/10]
  reverted: ["1.1"]
  reverted_ran_on: 2
  max_out_of_service: 6%
  untouched: base
  left_behind: 10%
  at_once: 2
  holds: "robot 3: failed"
  says: canary
  seed_sends: 1.25
  safe_to_leave_within: 5m
  link_copies: 1.15
  airtime_ratio: 1.2
  metered_per_month: 200MB
  freeze_within: 5s
  quorum_within: 15s
  warnings: halted
  no_program_stops: true
