/** All scenarios in one process, so that they share the drivers and the cluster. */
import "./scenarios/vectors.ts";
import "./scenarios/resume.ts";
import "./scenarios/retries.ts";
import "./scenarios/failover.ts";
import "./scenarios/cluster.ts";
