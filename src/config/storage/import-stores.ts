/** The cluster's answer to the question where the disks of an import would go, and what is free there. */

/** Something that fills up: a storage pool, a node's image catalog, or a project's quota. */
export interface Store {
  /** Stores with the same value share their free space. */
  readonly space: string;
  /** The store in messages, such as `/srv/disks on node n1`. */
  readonly label: string;
  /** What running jobs and reservations have claimed is not free. */
  readonly free_mib: number;
  readonly total_mib: number;
  /** This much of the free space is not given to new data. */
  readonly reserve_mib: number;
}

export interface SurveyedInstance {
  readonly disk_template: string;
  /** The names of the primary node, and of the secondary one if there is one. */
  readonly nodes: readonly string[];
  /** One entry for each replica of each disk. A store that `overcommits` accepts a disk that may not fit. */
  readonly disks: readonly {
    readonly store: Store;
    readonly size_mib: number;
    readonly overcommits: boolean;
  }[];
  /** The image catalog on the primary node. */
  readonly catalog: Store;
  /** The disk quota of its project, and how much of it the instance takes. */
  readonly quota: { readonly store: Store; readonly size_mib: number } | null;
}

export interface ImportSurvey {
  /** They are in the order of the request. */
  readonly instances: readonly SurveyedInstance[];
  /** The image catalog on the node at which the disks enter the cluster. */
  readonly catalog: Store;
}
