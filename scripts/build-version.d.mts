export function buildVersion(root: string): string;
export function debianVersion(version: string): string;
