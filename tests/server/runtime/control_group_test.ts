import { assertEquals } from "@std/assert";
import { hardLimitIn } from "../../../src/server/runtime/control_group.ts";

const UNLIMITED_V1 = "9223372036854771712\n";
const v2Mount = (root = "/", at = "/sys/fs/cgroup") =>
  `30 23 0:26 ${root} ${at} rw,nosuid shared:4 - cgroup2 cgroup2 rw,memory_recursiveprot\n`;
const v1Mount = (root = "/", at = "/sys/fs/cgroup/memory", options = "rw,memory") =>
  `39 36 0:35 ${root} /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n` +
  `40 36 0:36 ${root} ${at} rw,relatime - cgroup cgroup ${options}\n`;

/** `files` are relative to /sys/fs/cgroup. */
const LAYOUTS = {
  "no control groups": { groups: "", mounts: "", files: {}, limit: Infinity },
  "version 2 in a container's namespace": {
    groups: "0::/\n",
    mounts: v2Mount(),
    files: { "memory.max": "512\n" },
    limit: 512,
  },
  "version 2 with a limit on a parent slice": {
    groups: "0::/db.slice/kvorum.service\n",
    mounts: v2Mount(),
    files: { "db.slice/memory.max": "512\n", "db.slice/kvorum.service/memory.max": "max\n" },
    limit: 512,
  },
  "version 2 with a service below its slice's limit": {
    groups: "0::/db.slice/kvorum.service\n",
    mounts: v2Mount(),
    files: { "db.slice/memory.max": "512\n", "db.slice/kvorum.service/memory.max": "256\n" },
    limit: 256,
  },
  "version 2 with only memory.high and a reservation": {
    groups: "0::/\n",
    mounts: v2Mount(),
    files: { "memory.max": "max\n", "memory.high": "256\n", "memory.low": "128\n" },
    limit: Infinity,
  },
  "version 2 with an escaped name in the mount's root": {
    groups: "0::/machine.slice/a\\x2db.scope/app\n",
    mounts: v2Mount("/machine.slice/a\\134x2db.scope"),
    files: { "memory.max": "max\n", "app/memory.max": "512\n" },
    limit: 512,
  },
  "version 1 in Docker, which mounts only the container's group": {
    groups: "5:cpu:/docker/abc\n4:memory:/docker/abc\n0::/\n",
    mounts: v1Mount("/docker/abc"),
    files: { "memory/memory.limit_in_bytes": "512\n" },
    limit: 512,
  },
  "version 1 with a reservation below the limit": {
    groups: "4:memory:/\n",
    mounts: v1Mount(),
    files: {
      "memory/memory.limit_in_bytes": "512\n",
      "memory/memory.soft_limit_in_bytes": "128\n",
    },
    limit: 512,
  },
  "version 1 with a limit on a pod that the container cannot see": {
    groups: "4:memory:/kubepods/pod1/abc\n",
    mounts: v1Mount("/kubepods/pod1/abc"),
    files: {
      "memory/memory.limit_in_bytes": UNLIMITED_V1,
      "memory/memory.stat": "rss 7\nhierarchical_memory_limit 512\nhierarchical_memsw_limit 9\n",
    },
    limit: 512,
  },
  "version 1 beside version 2, with controllers that share a mount": {
    groups: "4:cpuset,memory:/db.slice/kvorum.service\n0::/db.slice/kvorum.service\n",
    mounts: v2Mount("/", "/sys/fs/cgroup/unified") +
      v1Mount("/", "/sys/fs/cgroup/cpuset,memory", "rw,cpuset,memory"),
    files: {
      "cpuset,memory/db.slice/memory.limit_in_bytes": "512\n",
      "cpuset,memory/db.slice/kvorum.service/memory.limit_in_bytes": UNLIMITED_V1,
    },
    limit: 512,
  },
};

for (const [name, { groups, mounts, files, limit }] of Object.entries(LAYOUTS)) {
  Deno.test(`hardLimitIn() reads ${name}`, () => {
    const all = { "/proc/self/cgroup": groups, "/proc/self/mountinfo": mounts, ...files };
    assertEquals(hardLimitIn((path) => all[path.replace("/sys/fs/cgroup/", "")] ?? ""), limit);
  });
}
